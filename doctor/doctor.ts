import { pino } from 'pino';
import { SOURCE_CONNECTIONS } from '../tables/capture/pool.ts';
import { findLogUrl } from '../db/attempt-log/choose.ts';
import { requireMongodb } from '../db/attempt-log/open.ts';
import { isLogInDestination } from '../db/destination/budgets.ts';
import { CONNECTIONS } from '../db/pool.ts';
import { isAdvice } from '../config/warnings.ts';
import { exposureOfSource } from '../apis/http/exposure.ts';
import { listSourceApis, readWebConfiguration } from '../apis/web/configuration.ts';
import { withAttemptLog } from '../config/broker.ts';
import type { Config } from '../config/define.ts';
import { hasBroker, type Kinds } from '../messages/message-kind.ts';
import { warningsOfSchema } from '../messages/config-summary.ts';
import { lanesOf } from '../messages/lanes.ts';
import { pluginsOf, pluginSourceOf, webFaultsOf } from '../messages/plugin.ts';
import { delaysOf, policiesOf } from '../messages/retries.ts';
import { readConsumerConfiguration } from '../consumer/configuration.ts';
import { LOG_SCHEMA, LOG_STORE } from '../db/attempt-log/postgres.ts';
import { DESTINATION_SCHEMA, destinationStore, OLDEST_DESTINATION } from '../db/destination/prepare.ts';
import { refuseOlderProcesses } from '../db/destination/upgrade.ts';
import { addressOf } from '../local/services/node-program.ts';
import { requireFullEdition } from '../runtime/edition.ts';
import { inTime } from '../runtime/abort.ts';
import { readConfiguration } from '../runtime/configuration.ts';
import { reasonOf } from '../runtime/errors.ts';
import type { Logger } from '../runtime/logger.ts';
import { refuseInBundle } from '../runtime/package-files.ts';
import { kafkaRelaySettings } from '../runtime/settings.ts';
import { collectorOf } from '../runtime/tracing.ts';
import { faultOfLogin } from '../runtime/url-login.ts';
import { launcherSettings } from '../runtime/launcher-settings.ts';
import { checkSource } from './attached.ts';
import { checkCopies } from './copies.ts';
import { checkDefaults } from './defaults.ts';
import { checkDesk } from './desk.ts';
import { createReport, type Finding, type Report } from './finding.ts';
import { checkChannelSettings, checkDeliveries } from './notifications.ts';
import { checkPostgres, type Database } from './postgres.ts';
import { checkProcess, isHere } from './processes.ts';
import { checkRabbitmq } from './rabbitmq.ts';
import { checkSchema } from './schema.ts';
import { checkSettings } from './settings.ts';
import { checkBroker, checkExpiry, checkLosses, checkPrefix, checkTables, checkWayBack } from './tables.ts';
import { budgetOf, mostConnections } from '../runtime/budgets.ts';

/** @internal */
declare module '../messages/plugin.ts' {
  interface Plugin {
    /** Loads the checks that `doctor` runs for a consumer. */
    checks?: () => Promise<PluginChecks>;
  }
  interface PluginSource {
    /** Loads the checks that `doctor` runs for the source. */
    checks: () => Promise<SourceChecks>;
  }
}

/** The overall timeout for one server's checks, in milliseconds. Each request also has its own timeout, so that the command can exit. */
const TIMEOUT = 30_000;

/** The oldest supported PostgreSQL major versions. Every database needs at least 13, which introduced `gen_random_uuid`. */
const OLDEST = { destination: OLDEST_DESTINATION, others: 13 };

interface Check {
  subject: string;
  /** The settings that hold the server's addresses. The check is skipped if any are invalid. */
  needs?: readonly string[];
  run: (report: Report) => Promise<void> | void;
}

/** Builds the checks for a plugin's source. `database` holds the PostgreSQL requirements common to all sources. */
export type SourceChecks = (
  env: NodeJS.ProcessEnv,
  database: Pick<Database, 'opened' | 'isSource' | 'oldest'>,
  logger: Logger,
) => Check[];

/** Builds a plugin's consumer-side checks. */
export type PluginChecks = (env: NodeJS.ProcessEnv, kinds: Kinds) => Check[];

/** Runs read-only checks on the settings and every configured server. Problems are returned as findings, not thrown. */
export async function runDoctor(env: NodeJS.ProcessEnv, config: Config): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const warning of config.warnings)
    createReport('config', findings)[isAdvice(warning) ? 'warning' : 'problem']('config', warning);
  const valid = checkSettings(createReport('settings', findings), env, config.kinds, config.teams);
  for (const warning of warningsOfSchema(valid.DESTINATION_DATABASE_URL ?? ''))
    createReport('settings', findings).warning('schema', warning);
  const examine = async ({ subject, needs = [], run }: Check): Promise<Finding[]> => {
    const found: Finding[] = [];
    const report = createReport(subject, found);
    const invalid = needs.filter((name) => env[name] && !valid[name]);
    // A config that cannot be loaded may have named this server, or may not need it.
    const lacksAddress = config.kinds.size === 0 && needs.length > 0 && !needs.some((name) => env[name]);
    if (invalid.length > 0 || lacksAddress) {
      report.skipped(
        'connection',
        `not checked, because ${invalid.join(' and ') || 'the config'} must be corrected first`,
      );
      return found;
    }
    const running = Promise.resolve(run(report))
      .catch((error: unknown) => report.problem('connection', `a check failed: ${reasonOf(error)}`))
      .then(() => true);
    if (!(await inTime(running, TIMEOUT)))
      report.problem(
        'connection',
        `the checks took more than ${TIMEOUT / 1_000} s: look at the load of the server, and at its log`,
      );
    // Returns a copy, because a check that has timed out may still add findings.
    return [...found];
  };
  const examined = await Promise.all((await checksOf(withAttemptLog(config.kinds, valid), config, env)).map(examine));
  return [...findings, ...examined.flat()];
}

/** Lists the checks that apply to this setup. `env` contains only the valid settings, while the `given` parameter includes invalid ones too. */
async function checksOf(env: NodeJS.ProcessEnv, config: Config, given: NodeJS.ProcessEnv): Promise<Check[]> {
  const { kinds, sources, notify } = config;
  const logger = pino({ level: 'silent' });
  const consumer = readConsumerConfiguration(env);
  const web = readWebConfiguration(env);
  const { KAFKA_URL, KAFKA_RELAY_HTTP_PORT } = readConfiguration(kafkaRelaySettings, env);
  const launcher = readConfiguration(launcherSettings, env);
  const consumers = launcher.CONSUMERS;
  const processes = `${consumers === 1 ? 'a consumer' : `${consumers} consumers`} and a web process`;
  const opened = (allowed: number) => {
    const budgets = {
      consumer: budgetOf('consumer', consumer.destinationConnections)(allowed),
      web: budgetOf('web', web.destinationConnections)(allowed),
    };
    return { ...mostConnections(consumers, 1, budgets), by: processes };
  };
  const ttl = consumer.attemptLogTtl;
  // `kinds` is empty if the config is invalid, in which case our table and queue names are unknown.
  const hasConfig = kinds.size > 0;

  const rabbitmq: Check = {
    ...{ subject: 'RabbitMQ', needs: ['RABBITMQ_URL', 'RABBITMQ_MANAGEMENT_URL'] },
    run: (report) =>
      checkRabbitmq(report, env, {
        ...{ ...consumer, lanes: lanesOf(kinds), usesKafka: KAFKA_URL !== '', hasConfig },
        isSource: !hasStores && KAFKA_URL === '' && (hasSource || hasAttached),
        delays: delaysOf(kinds, policiesOf(kinds, consumer.policy)),
      }),
  };
  const tables = Object.values(sources).flatMap(({ attached }) => attached?.tables ?? []);
  const destination: Check = {
    ...{ subject: 'destination database', needs: ['DESTINATION_DATABASE_URL'] },
    run: (report) =>
      checkPostgres(report, env, {
        ...{ setting: 'DESTINATION_DATABASE_URL', url: consumer.destinationUrl },
        opened,
        store: destinationStore(kinds),
        oldest: OLDEST.destination,
        whenConnected: (client) => checkCopies(report, client, { kinds, sources }),
        whenPending: refuseOlderProcesses,
        whenReady: async (client) => {
          if (!(await checkSchema(report, client, DESTINATION_SCHEMA)) || !hasConfig) return;
          await checkTables(report, client, kinds, tables);
          if (hasBroker(kinds)) {
            await checkPrefix(report, client, consumer.prefixes);
            if (env.RABBITMQ_URL) await checkBroker(report, client, consumer.rabbitmq);
          } else await checkWayBack(report, client, consumer.rabbitmq, consumer.isBrokerPrivate);
          await checkLosses(report, client);
          await checkDeliveries(report, client, notify);
        },
      }),
  };
  const attemptLog: Check = {
    ...{ subject: 'attempt log', needs: ['ATTEMPT_LOG_URL'] },
    async run(report) {
      // The check of the destination reports why it cannot be asked.
      const url = await findLogUrl(consumer, { logger }).catch(() => consumer.attemptLogUrl);
      // Loads only the drivers that are used.
      if (url.startsWith('mongodb')) {
        requireMongodb();
        return (await import('./mongodb.ts')).checkMongodb(report, env, { url, ttl, logger });
      }
      const setting =
        !given.ATTEMPT_LOG_URL && url === consumer.destinationUrl ? 'DESTINATION_DATABASE_URL' : 'ATTEMPT_LOG_URL';
      return checkPostgres(report, env, {
        ...{ setting, url, store: LOG_STORE, oldest: OLDEST.others },
        opened: isLogInDestination({ ...consumer, attemptLogUrl: url })
          ? opened
          : () => ({ connections: (consumers + 1) * CONNECTIONS, by: processes }),
        whenReady: async (client) => {
          if (await checkSchema(report, client, LOG_SCHEMA)) await checkExpiry(report, client, ttl);
        },
      });
    },
  };
  const sourceDatabase = {
    opened: () => ({ connections: SOURCE_CONNECTIONS, by: 'a source API' }),
    isSource: true,
    oldest: OLDEST.others,
  };
  const ofPlugin = (await pluginSourceOf(kinds)?.checks())?.(env, sourceDatabase, logger) ?? [];
  const ofPlugins = await Promise.all(
    pluginsOf(kinds).map(async ({ checks }) => (await checks?.())?.(env, kinds) ?? []),
  );
  const attached = Object.entries(sources).flatMap(([name, { attached }]): Check[] => {
    if (!attached?.url) return [];
    const database = { setting: `sources.${name}.url`, url: attached.url, ...sourceDatabase };
    const run: Check['run'] = (report) =>
      checkPostgres(report, env, { ...database, whenReady: (client) => checkSource(report, client, name, config) });
    return [{ subject: `source ${name}`, run }];
  });
  const kafka: Check = {
    subject: 'Kafka',
    run: async (report) => {
      requireFullEdition('Kafka');
      refuseInBundle('the Kafka client');
      return (await import('./kafka.ts')).checkKafka(report, env, KAFKA_URL);
    },
  };
  const collector = collectorOf(env);
  const traces: Check | undefined = collector && {
    subject: 'collector for traces',
    run: async (report) => (await import('./collector.ts')).checkCollector(report, env, collector),
  };
  const desk: Check = { subject: 'desk', run: (report) => checkDesk(report, web) };
  const defaults: Check = { subject: 'config', run: (report) => checkDefaults(report, kinds) };
  const notifications: Check = {
    subject: 'notifications',
    run: (report) => checkChannelSettings(report, notify, web.deskUrl),
  };
  const ofWeb = webFaultsOf(kinds).map((fault): Check => ({
    subject: 'web',
    run: (report) => report.problem('routes', `the web process cannot start: ${fault}`),
  }));

  const at = (port: number, host = web.http.host) => (port === 0 ? [] : [`http://${addressOf(host)}:${port}`]);
  const running = (name: string, setting: string, urls: readonly string[], access = {}): Check[] =>
    urls.map((url) => ({ subject: name, run: (report) => checkProcess(report, { name, url, setting, ...access }) }));
  const { INGESTION_URL: webUrl = '' } = env;
  const hasWebUrl = /^https?:/.test(webUrl) && (URL.canParse(webUrl) || faultOfLogin(webUrl));
  /** Checks a running process on its configured port. The process's own port setting takes precedence over the one for the `start` command. */
  const runningAt = (name: string, own: string, port: number, ofStart: 'CONSUMER_PORT' | 'WEB_PORT') =>
    env[ofStart] && !env[own] ? running(name, ofStart, at(launcher[ofStart])) : running(name, own, at(port));
  const sourceToken = env.SOURCE_API_TOKEN ?? '';
  const apis = listSourceApis(env.SOURCE_API_URLS ?? '').flatMap(({ system: name, url, ...login }) =>
    running(`source ${name}`, isHere(url) ? 'HTTP_PORT' : 'SOURCE_API_URLS', [url], { ...login, token: sourceToken }),
  );
  const exposure =
    Object.keys(sources).length > 0
      ? exposureOfSource(web.http.host, sourceToken, env.SOURCE_API_OPEN === 'on')
      : undefined;
  const exposed = (exposure ? [exposure] : []).map((warning): Check => ({
    subject: 'sources',
    run: (report) => report.warning('access', `a source does not start with these settings. ${warning}`),
  }));

  // In production, each process gets only the settings it needs, so check only the servers that are configured.
  const isGiven = (...checks: Check[]) => checks.some(({ needs = [] }) => needs.some((name) => given[name]));
  const hasStores = isGiven(destination, attemptLog);
  const hasSource = isGiven(...ofPlugin);
  const hasAttached = attached.length > 0 && isGiven(rabbitmq);
  const hasNone = !hasStores && !hasSource && !hasAttached && KAFKA_URL === '';
  return [
    ...(hasBroker(kinds) ? [rabbitmq] : []),
    ...(hasStores || hasNone
      ? [
          ...ofPlugins.flat(),
          ...[destination, attemptLog, desk],
          ...runningAt('consumer', 'CONSUMER_HTTP_PORT', consumer.http.port, 'CONSUMER_PORT'),
          ...ofWeb,
          ...(hasConfig ? [defaults] : []),
          ...(notify.length > 0 ? [notifications] : []),
          ...(hasWebUrl
            ? running('web', 'WEB_HTTP_PORT', [webUrl])
            : runningAt('web', 'WEB_HTTP_PORT', web.http.port, 'WEB_PORT')),
          ...running('webhook intake', 'INTAKE_PORT', web.intake ? at(web.intake.port, web.intake.host) : []),
          ...apis,
        ]
      : [destination, attemptLog].map((check) => elsewhere(check, 'a consumer'))),
    ...attached,
    ...exposed,
    ...(Object.values(sources).every((one) => one.attached)
      ? []
      : ofPlugin.map((check) => (hasSource || hasNone ? check : elsewhere(check, 'a source API')))),
    ...(traces ? [traces] : []),
    ...(KAFKA_URL === '' ? [] : [kafka, ...running('Kafka relay', 'KAFKA_RELAY_HTTP_PORT', at(KAFKA_RELAY_HTTP_PORT))]),
  ];
}

/** Marks a check as skipped because the current settings belong to a process that does not use that server. */
const elsewhere = ({ subject, needs = [] }: Check, process: string): Check => ({
  subject,
  run: (report) =>
    report.skipped('connection', `${needs.join()} is not set here: check it with the settings of ${process}`),
});
