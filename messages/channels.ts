// Notification channels for the `notify` option. The web process does the sending (apis/web/notifications/).
import { faultOfLogin } from '../runtime/url-login.ts';
import { fieldsOf } from './body.ts';
import { faultsOfQueuePatterns, NO_TEAMS, patternsOfTeams, type Teams } from './teams.ts';
import { faultOfDuration, isDuration, parseDuration } from '../runtime/configuration.ts';
import { faultOfOptions, optionsOf } from '../runtime/options.ts';
import { isSecret, isStandardSecret } from '../runtime/signatures.ts';
import { checkArguments, hasMethods, OBJECT, rule, STRING } from '../runtime/arguments.ts';

/** The options of {@link slack}. */
export interface ChannelOptions {
  /**
   * The shortest time between two notifications of dead letters with the same cause, from `10s` to `24h`. For other problems, that
   * time is at most 15 minutes. A time below 40 seconds also shortens the wait before the first notification.
   * @defaultValue `'15m'`
   */
  every?: string;
  /**
   * Reports only the problems of these kinds, and problems whose kinds are unknown, such as an outage.
   * @defaultValue all kinds
   */
  kinds?: readonly (string | { readonly name: string })[];
  /**
   * Reports only the dead letters and the problems of these queues of other programs. `*` stands for any text: `billing.*` matches those
   * queues in all virtual hosts, and `*@staging` all queues in that one. Counts and examples leave out all other queues.
   *
   * A letter belongs to the queue in which it died. To hear that we cannot read a dead-letter queue, match its name, too. Problems that
   * name no queue, such as an outage, only go to channels without this option, so keep one of those.
   * @defaultValue all queues, and all other problems
   */
  queues?: readonly string[];
  /** Works like `queues`, with the queues of this entry in the config's `teams`. */
  team?: string;
  /**
   * Adds up to 500 characters each of one job's title and error, which may contain personal data. Without this option, a notification only
   * has the cause, which is the error without its quoted texts, addresses, IDs and numbers.
   * @defaultValue `false`
   */
  quotes?: boolean;
  /**
   * Identifies the channel in logs, metrics and the database, with up to 63 letters, digits, `_` and `-`. A renamed channel reports all
   * current problems again.
   * @defaultValue `slack` or `webhook`, then `slack-2` and so on. With `team`, it is `slack-billing`
   */
  name?: string;
}

/** The options of {@link webhook}. */
export interface WebhookChannelOptions extends ChannelOptions {
  /**
   * The signing secret, which you can create with `echo whsec_$(openssl rand -base64 32)`. During a rotation, pass `[current, previous]` to
   * sign with both.
   */
  secret: string | undefined | readonly (string | undefined)[];
}

/**
 * A notification channel, created by `slack` or `webhook`. Its URL and its secret are never logged or stored. To run without a channel on your
 * own machine, write `notify: process.env.SLACK_URL ? [slack(process.env.SLACK_URL)] : []`.
 *
 * A channel gets its notifications in order, at most one per second, and they survive a crash. A failed post is repeated after 2 to 60
 * seconds, or after the time in `Retry-After`. So is a post without a response within 15 seconds, which Slack may then show twice. After the
 * eighth response with status 400, 413 or 422, the notification is dropped.
 *
 * While your database is down or read-only, each web process reports that itself, and nothing else. A process that restarts meanwhile may not
 * report the end.
 */
export interface Channel {
  readonly type: 'slack' | 'webhook';
  readonly options: ChannelOptions;
  /** Wrapped in a function so that logging the config does not leak the credentials. */
  readonly credentials: () => { url: string | undefined; secrets: readonly (string | undefined)[] };
}

/** A validated channel with defaults applied. */
export interface ConfiguredChannel extends Omit<Channel, 'options'> {
  readonly name: string;
  /** In milliseconds. */
  readonly every: number;
  readonly kinds: readonly string[] | undefined;
  readonly queues?: readonly string[] | undefined;
  readonly quotes?: boolean | undefined;
}

/** It may be missing, because only the web process needs it. */
const CHANNEL_URL = rule('a URL', (value) => !value || STRING.accepts(value) || hasMethods(value, 'toJSON'));

/**
 * Creates a channel for the config's `notify` that posts to an incoming webhook of Slack. Only the web process needs `url`, and it does not
 * start without one. Set `DESK_URL` so that the links in notifications work.
 *
 * @example
 * ```ts
 * import { defineConfig, slack } from 'order-ingestion';
 *
 * export default defineConfig({
 *   kinds: [welcome],
 *   notify: [slack(process.env.SLACK_URL, { every: '1h' })],
 * });
 * ```
 */
export function slack(url: string | undefined, options: ChannelOptions = {}): Channel {
  checkArguments('slack', { url: [url, CHANNEL_URL], options: [options, OBJECT] });
  return { type: 'slack', options, credentials: () => ({ url, secrets: [] }) };
}

/**
 * Creates a channel for the config's `notify` that posts JSON to your URL, signed as specified by Standard Webhooks. Any response other than
 * 2xx is retried, and redirects are not followed. Only the web process needs `url` and `secret`, and it does not start without them.
 *
 * @example
 * ```ts
 * import { defineConfig, webhook } from 'order-ingestion';
 *
 * export default defineConfig({
 *   kinds: [welcome],
 *   notify: [webhook(process.env.PAGER_URL, { secret: process.env.PAGER_SECRET })],
 * });
 * ```
 */
export function webhook(url: string | undefined, options: WebhookChannelOptions): Channel {
  checkArguments('webhook', { url: [url, CHANNEL_URL], options: [options, OBJECT] });
  const { secret, ...others } = options;
  return { type: 'webhook', options: others, credentials: () => ({ url, secrets: [secret].flat() }) };
}

const OPTIONS = optionsOf<ChannelOptions>({ every: 1, kinds: 1, queues: 1, team: 1, quotes: 1, name: 1 });

/** Validates `notify`, except for values that come from the environment. `isKind` tests whether a kind name is valid for this project. */
export function faultsOfChannels(
  notify: unknown,
  isKind: (name: string) => boolean,
  teams: readonly string[] = [],
): string[] {
  if (!Array.isArray(notify)) return ['notify must be a list, such as [slack(process.env.SLACK_URL)]'];
  const faults = notify.flatMap((channel: unknown, n) => {
    const { credentials, options } = fieldsOf(channel);
    if (typeof credentials !== 'function')
      return `notify[${n}] is not a channel. Create it with slack or webhook, which 'order-ingestion' exports`;
    const fault = faultOfOptions('options', options, OPTIONS);
    const own = fault === undefined ? [...faultsOfValues(options, isKind), ...faultsOfTeam(options, teams)] : [fault];
    return own.map((one) => `notify[${n}]: ${one}`);
  });
  if (faults.length > 0) return faults;
  const names = configureChannels(notify as Channel[]).map(({ name }) => name);
  const repeated = names.find((name, n) => names.indexOf(name) !== n);
  return repeated === undefined ? [] : [`notify: two channels are named ${repeated}, but each needs its own name`];
}

function faultsOfValues(options: unknown, isKind: (name: string) => boolean): string[] {
  const { every = '15m', name = 'default', kinds, queues, quotes = false } = fieldsOf(options);
  const faults: string[] = [];
  if (typeof every !== 'string' || !isDuration(every) || faultOfDuration(every, '10s', '24h'))
    faults.push('every must be a duration from 10s to 24h, such as 15m');
  if (typeof name !== 'string' || !/^[\w-]{1,63}$/.test(name))
    faults.push('name must consist of up to 63 letters, digits, _ and -');
  if (typeof quotes !== 'boolean') faults.push('quotes must be true or false');
  if (queues !== undefined) faults.push(...faultsOfQueuePatterns(queues));
  if (kinds === undefined) return faults;
  const names = Array.isArray(kinds) ? kinds.map((kind: unknown) => fieldsOf(kind).name ?? kind) : [];
  if (names.length === 0 || !names.every((one) => typeof one === 'string'))
    return [...faults, 'kinds must be a list with at least one kind or its name'];
  return [...faults, ...names.filter((one) => !isKind(one)).map((one) => `kinds: this config has no kind "${one}"`)];
}

function faultsOfTeam(options: unknown, teams: readonly string[]): string[] {
  const { team, queues } = fieldsOf(options);
  if (team === undefined) return [];
  if (queues !== undefined) return ['it has both team and queues. Remove one of them'];
  if (typeof team !== 'string') return ['team must be the name of a team'];
  return teams.includes(team) ? [] : [`team: this config has no team "${team}". Add it to teams`];
}

/** The name of a team's channel does not depend on the order of the others, so adding a team renames no channel. */
const defaultNameOf = ({ type, options: { team } }: Channel): string => (team === undefined ? type : `${type}-${team}`);

export const configureChannels = (channels: readonly Channel[], teams: Teams = NO_TEAMS): ConfiguredChannel[] =>
  channels.map((channel, n) => {
    const { name, every = '15m', kinds, queues, team, quotes } = channel.options;
    const byDefault = defaultNameOf(channel);
    const earlier = channels.slice(0, n).filter((other) => !other.options.name && defaultNameOf(other) === byDefault);
    return {
      type: channel.type,
      credentials: channel.credentials,
      name: name ?? (earlier.length === 0 ? byDefault : `${byDefault}-${earlier.length + 1}`),
      every: parseDuration(every),
      kinds: kinds?.map((kind) => (typeof kind === 'string' ? kind : kind.name)),
      queues: team === undefined ? queues : patternsOfTeams(teams, [team]),
      quotes,
    };
  });

/**
 * Validates a channel's URL and secrets without including them in the errors. These values come from the environment, so they are only
 * checked by processes that send notifications.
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
