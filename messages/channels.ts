// The channels in the option `notify`. The web process sends to them (apis/web/notifications/).
import { faultOfLogin } from '../runtime/url-login.ts';
import { fieldsOf } from './body.ts';
import { faultOfDuration, isDuration, parseDuration } from '../runtime/configuration.ts';
import { faultOfOptions, optionsOf } from '../runtime/options.ts';
import { isSecret, isStandardSecret } from '../runtime/signatures.ts';

export interface ChannelOptions {
  /** The shortest time between two digests of the same cause, from `10s` to `24h`. By default `15m`. */
  every?: string;
  /** Reports only what concerns these kinds, given as names or as kinds. By default, all kinds. */
  kinds?: readonly (string | { readonly name: string })[];
  /** Identifies the channel in logs, in metrics and in the destination. By default `slack` or `webhook`, then `slack-2` and so on. */
  name?: string;
}

export interface WebhookChannelOptions extends ChannelOptions {
  /** `whsec_` followed by base64. During a rotation, a list such as `[current, previous]` signs with each of them. */
  secret: string | undefined | readonly (string | undefined)[];
}

/** A receiver of notifications, as `slack` and `webhook` return it. */
export interface Channel {
  readonly type: 'slack' | 'webhook';
  readonly options: ChannelOptions;
  /** This is a function, so that a config that is logged or printed does not reveal the credentials. */
  readonly credentials: () => { url: string | undefined; secrets: readonly (string | undefined)[] };
}

/** A channel of a checked config. */
export interface ConfiguredChannel extends Omit<Channel, 'options'> {
  readonly name: string;
  /** In milliseconds. */
  readonly every: number;
  readonly kinds: readonly string[] | undefined;
}

/** Posts notifications to an incoming webhook of Slack. If `url` is undefined, the web process does not start. */
export const slack = (url: string | undefined, options: ChannelOptions = {}): Channel => ({
  type: 'slack',
  options,
  credentials: () => ({ url, secrets: [] }),
});

/** Posts notifications as JSON, signed as Standard Webhooks. If `url` or `secret` is undefined, the web process does not start. */
export function webhook(url: string | undefined, options: WebhookChannelOptions): Channel {
  const { secret, ...others } = { ...options };
  return { type: 'webhook', options: others, credentials: () => ({ url, secrets: [secret].flat() }) };
}

const OPTIONS = optionsOf<ChannelOptions>({ every: 1, kinds: 1, name: 1 });

/** Finds the mistakes that do not depend on the environment. `isKind` says whether the project can have a kind of that name. */
export function faultsOfChannels(notify: unknown, isKind: (name: string) => boolean): string[] {
  if (!Array.isArray(notify)) return ['notify must be a list, such as [slack(process.env.SLACK_URL)]'];
  const faults = notify.flatMap((channel: unknown, n) => {
    const { credentials, options } = fieldsOf(channel);
    if (typeof credentials !== 'function')
      return `notify[${n}] is not a channel. Create it with slack or webhook, which 'order-ingestion' exports`;
    const fault = faultOfOptions('options', options, OPTIONS);
    return (fault === undefined ? faultsOfValues(options, isKind) : [fault]).map((one) => `notify[${n}]: ${one}`);
  });
  if (faults.length > 0) return faults;
  const names = configureChannels(notify as Channel[]).map(({ name }) => name);
  const repeated = names.find((name, n) => names.indexOf(name) !== n);
  return repeated === undefined ? [] : [`notify: two channels are named ${repeated}, but each needs its own name`];
}

function faultsOfValues(options: unknown, isKind: (name: string) => boolean): string[] {
  const { every = '15m', name = 'default', kinds } = fieldsOf(options);
  const faults: string[] = [];
  if (typeof every !== 'string' || !isDuration(every) || faultOfDuration(every, '10s', '24h'))
    faults.push('every must be a duration from 10s to 24h, such as 15m');
  if (typeof name !== 'string' || !/^[\w-]{1,63}$/.test(name))
    faults.push('name must consist of up to 63 letters, digits, _ and -');
  if (kinds === undefined) return faults;
  const names = Array.isArray(kinds) ? kinds.map((kind: unknown) => fieldsOf(kind).name ?? kind) : [];
  if (names.length === 0 || !names.every((one) => typeof one === 'string'))
    return [...faults, 'kinds must be a list with at least one kind or its name'];
  return [...faults, ...names.filter((one) => !isKind(one)).map((one) => `kinds: this config has no kind "${one}"`)];
}

export const configureChannels = (channels: readonly Channel[]): ConfiguredChannel[] =>
  channels.map(({ type, credentials, options: { name, every = '15m', kinds } }, n) => {
    const earlier = channels.slice(0, n).filter((other) => other.type === type && other.options.name === undefined);
    return {
      type,
      credentials,
      name: name ?? (earlier.length === 0 ? type : `${type}-${earlier.length + 1}`),
      every: parseDuration(every),
      kinds: kinds?.map((kind) => (typeof kind === 'string' ? kind : kind.name)),
    };
  });

/**
 * Finds the mistakes in the URL and the secrets of a channel, and never quotes them. These values come from the environment, so only processes
 * that send check them.
 */
export function faultsOfCredentials({ type, name, credentials }: ConfiguredChannel): string[] {
  const { url, secrets } = credentials();
  const missing = (what: string) =>
    `its ${what} is missing or empty. Set the variable that it comes from for the web process, or remove the channel`;
  const faults: string[] = [];
  const ofLogin = isSecret(url) && faultOfLogin(url);
  if (!isSecret(url)) faults.push(missing('URL'));
  else if (ofLogin) faults.push(`its URL ${ofLogin}`);
  else if (!/^https?:\/\//.test(url) || !URL.canParse(url))
    faults.push('its URL is not a valid http:// or https:// URL');
  if (type === 'webhook' && !isSecret(secrets[0])) faults.push(missing('secret'));
  if (!secrets.filter(isSecret).every(isStandardSecret))
    faults.push('its secret is not whsec_ followed by base64. Create one with: echo whsec_$(openssl rand -base64 32)');
  return faults.map((fault) => `notify: channel "${name}": ${fault}`);
}
