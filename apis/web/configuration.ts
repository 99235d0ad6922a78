import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { listOrigins } from '../../runtime/allowed-origins.ts';
import { parseDuration, readConfiguration } from '../../runtime/configuration.ts';
import { deskFolder } from '../../runtime/data-folder.ts';
import {
  attemptLogSettings,
  databaseSettings,
  destinationSettings,
  processSettings,
  rabbitmqSettings,
  sourceSettings,
  webSettings,
} from '../../runtime/settings.ts';
import type { Teams } from '../../messages/teams.ts';
import { splitLogin } from '../../runtime/url-login.ts';
import { createSsoAuthenticator, faultOfSso } from './access/sso.ts';

/** Parses the web settings, converting durations to milliseconds. If any are invalid, throws a `ConfigurationError` that lists them all. */
export function readWebConfiguration(env: NodeJS.ProcessEnv, teams?: Teams) {
  const settings = readConfiguration(
    {
      ...processSettings,
      ...databaseSettings,
      ...rabbitmqSettings,
      ...destinationSettings,
      ...attemptLogSettings,
      ...webSettings,
      SOURCE_API_TOKEN: sourceSettings.SOURCE_API_TOKEN,
    },
    env,
    [
      ({ TRUSTED_PROXIES }) => faultOfProxies(TRUSTED_PROXIES),
      (given) => faultOfSso(given, teams),
      ({ DESK_READING }) =>
        teams?.size && DESK_READING !== 'private'
          ? `DESK_READING is ${DESK_READING}, which would show the queues of all teams without a login. Remove that setting, or the teams`
          : undefined,
      ({ INTAKE_PORT, WEB_HTTP_PORT }) =>
        INTAKE_PORT && INTAKE_PORT === WEB_HTTP_PORT
          ? `INTAKE_PORT is ${INTAKE_PORT}, which is the main port of the web process. Choose another one`
          : undefined,
      ({ WEB_METRICS_PORT, WEB_HTTP_PORT, INTAKE_PORT }) =>
        WEB_METRICS_PORT && [WEB_HTTP_PORT, INTAKE_PORT].includes(WEB_METRICS_PORT)
          ? `WEB_METRICS_PORT is ${WEB_METRICS_PORT}, which the web process already uses. Choose another one`
          : undefined,
    ],
  );
  return {
    LOG_LEVEL: settings.LOG_LEVEL,
    LOG_FORMAT: settings.LOG_FORMAT,
    stopTimeout: parseDuration(settings.STOP_TIMEOUT),
    http: { host: settings.HTTP_HOST, port: settings.WEB_HTTP_PORT },
    metricsPort: settings.WEB_METRICS_PORT,
    intake:
      settings.INTAKE_PORT === undefined
        ? undefined
        : { host: settings.INTAKE_HOST || settings.HTTP_HOST, port: settings.INTAKE_PORT },
    rabbitmq: brokerOf(settings),
    prefixes: { prefix: settings.RABBITMQ_PREFIX, previous: settings.RABBITMQ_PREVIOUS_PREFIX },
    maxAttempts: settings.MAX_ATTEMPTS,
    destinationUrl: settings.DESTINATION_DATABASE_URL,
    destinationConnections: settings.DESTINATION_CONNECTIONS,
    migrates: settings.MIGRATE === 'on',
    attemptLogUrl: settings.ATTEMPT_LOG_URL,
    isLogUrlSet: Boolean(env.ATTEMPT_LOG_URL),
    attemptLogTtl: parseDuration(settings.ATTEMPT_LOG_TTL),
    sourceApis: listSourceApis(settings.SOURCE_API_URLS, settings.SOURCE_API_TOKEN),
    verifyInterval: parseDuration(settings.VERIFY_INTERVAL),
    allowedOrigins: listOrigins({
      ...settings,
      ALLOWED_ORIGINS: `${settings.ALLOWED_ORIGINS},${settings.DESK_URL.split('/', 3).join('/')}`,
    }),
    basePath: settings.WEB_BASE_PATH.replace(/\/$/, ''),
    deskUrl: settings.DESK_URL.replace(/\/+$/, '') || undefined,
    trustedProxies: settings.TRUSTED_PROXIES,
    maxClients: settings.WEB_MAX_CLIENTS,
    repeats: {
      keyTtl: parseDuration(settings.IDEMPOTENCY_KEY_TTL),
      bodyTtl: parseDuration(settings.REPEATED_BODY_TTL),
    },
    login: {
      reading: settings.DESK_READING,
      sessionTtl: parseDuration(settings.DESK_SESSION_TTL),
      loginsPerMinute: settings.DESK_LOGINS_PER_MINUTE,
      outside: createSsoAuthenticator(settings, teams),
    },
    secretsFolder: resolve(deskFolder(env)),
    signingSecret: settings.DESK_SIGNING_SECRET || undefined,
    operator: { name: settings.DESK_OPERATOR_NAME, password: settings.DESK_OPERATOR_PASSWORD || undefined },
  };
}

/** Returns an error message if TRUSTED_PROXIES is invalid. Rejects /0 networks, which would trust every client. */
function faultOfProxies(setting: string): string | undefined {
  const isNetwork = (text: string): boolean => {
    const [, address = '', bits = '1'] = /^([^/]*)(?:\/([1-9]\d{0,2}))?$/.exec(text.trim()) ?? [];
    return isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
  };
  const wrong = setting === '' ? undefined : setting.split(',').find((text) => !isNetwork(text));
  return wrong === undefined
    ? undefined
    : `TRUSTED_PROXIES names "${wrong.trim()}", which is neither an address such as 10.0.0.5 nor a network such as 172.16.0.0/12`;
}

export type WebConfiguration = ReturnType<typeof readWebConfiguration>;

export interface SourceApi {
  system: string;
  /** Without a trailing slash. */
  url: string;
  /** The value of `SOURCE_API_TOKEN`. */
  token?: string;
  /** Proxy credentials taken from the URL. Ignored if `token` is set, because both use the `Authorization` header. */
  authorization?: string;
}

/** Parses SOURCE_API_URLS. If a name is repeated, the first URL wins. */
export function listSourceApis(setting: string, token = ''): SourceApi[] {
  const all = setting.split(',').flatMap((part) => {
    const [system = '', url = ''] = part.trim().split('=');
    return url === '' ? [] : [{ system, ...splitLogin(url.replace(/\/+$/, '')), ...(token && { token }) }];
  });
  return all.filter((api, at) => all.findIndex(({ system }) => system === api.system) === at);
}
