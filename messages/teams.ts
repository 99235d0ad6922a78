// A team owns some queues of other programs. The same definition serves the rights of its members, its notifications and the metrics.
import { faultOfOptions, optionsOf } from '../runtime/options.ts';
import { fieldsOf } from './body.ts';
import { matchesQueue, type QueueAddress } from './virtual-hosts.ts';

/** A team in the config's `teams`. Its members only see and change the letters that died in its queues. */
export interface TeamOptions {
  /**
   * The team's queues. `*` stands for any text: `billing.*` matches those queues in all virtual hosts, and `*@billing` all queues in that
   * one. A queue that matches several teams belongs to each of them.
   *
   * A letter belongs to the queue in which it died. If it names none, it belongs to its dead-letter queue.
   */
  queues: readonly string[];
  /**
   * The groups of single sign-on whose users may read and change the team's letters. `*` stands for all users.
   * @defaultValue none
   */
  operators?: readonly string[];
  /**
   * The groups of single sign-on whose users may only read them.
   * @defaultValue none
   */
  viewers?: readonly string[];
}

/** Maps the names of a config's teams to their definitions. */
export type Teams = ReadonlyMap<string, Required<TeamOptions>>;
export const NO_TEAMS: Teams = new Map();

export type TeamRole = 'viewer' | 'operator';

export const faultOfTeamName = (name: string): string | undefined =>
  /^[A-Za-z0-9][\w.-]{0,62}$/.test(name)
    ? undefined
    : `${JSON.stringify(name)} is not a valid name for a team. Use 1 to 63 letters, digits and . _ -, starting with a letter or digit`;

/** Validates a list of patterns for queues. `option` is its name in the messages. */
export function faultsOfQueuePatterns(patterns: unknown, option = 'queues'): string[] {
  if (!Array.isArray(patterns) || patterns.length === 0)
    return [`${option} must be a list with at least one pattern, such as ['billing.*', '*@staging']`];
  return patterns.flatMap((pattern: unknown, n) => {
    if (typeof pattern !== 'string' || pattern === '')
      return `${option}[${n}] must be the name of a queue, or a pattern such as 'billing.*'`;
    if (pattern.startsWith('@'))
      return `${option}[${n}] lacks a queue before the @. For all queues of a virtual host, write '*${pattern}'`;
    return [];
  });
}

const OPTIONS = optionsOf<TeamOptions>({ queues: 1, operators: 1, viewers: 1 });

/** A proxy separates the groups of a user with commas, so a name with a comma or with spaces around it would never match. */
const isGroup = (name: unknown): boolean => typeof name === 'string' && /^[^,\s]([^,]*[^,\s])?$/.test(name);

function faultsOfTeam(place: string, team: unknown): string[] {
  const fault = faultOfOptions(place, team, OPTIONS);
  if (fault !== undefined) return [fault];
  const { queues, operators = [], viewers = [] } = fieldsOf(team);
  const ofGroups = Object.entries({ operators, viewers }).flatMap(([option, groups]) =>
    Array.isArray(groups) && groups.every(isGroup)
      ? []
      : `${place}.${option} must be a list of groups, such as ['billing-devs', 'on-call']`,
  );
  return [...faultsOfQueuePatterns(queues, `${place}.queues`), ...ofGroups];
}

/** Validates the option `teams`. `hasLetters` says whether the config has a kind from `deadLettersOf`. */
export function faultsOfTeams(teams: unknown, hasLetters: boolean): string[] {
  if (fieldsOf(teams) !== teams || Array.isArray(teams) || teams instanceof Map)
    return ["teams must map names to teams, as in { billing: { queues: ['billing.*'] } }"];
  const entries = Object.entries(fieldsOf(teams));
  if (entries.length > 0 && !hasLetters)
    return ['teams own the queues of other programs, so the config needs a kind from deadLettersOf'];
  return entries.flatMap(([name, team]) => {
    const ofName = faultOfTeamName(name);
    return ofName === undefined ? faultsOfTeam(`teams.${name}`, team) : `teams: ${ofName}`;
  });
}

export const configureTeams = (teams: Readonly<Record<string, TeamOptions>>): Teams =>
  new Map(
    Object.entries(teams).map(([name, { queues, operators = [], viewers = [] }]) => [
      name,
      { queues, operators, viewers },
    ]),
  );

/** Lists the teams that have a pattern for this queue, sorted as in the config. */
export const teamsMatching = (teams: Teams, address: QueueAddress): string[] =>
  [...teams].flatMap(([name, { queues }]) => (queues.some((pattern) => matchesQueue(pattern, address)) ? name : []));

/** Returns the patterns of these teams. A team that the config lacks has none. */
export const patternsOfTeams = (teams: Teams, names: Iterable<string>): string[] => [
  ...new Set([...names].flatMap((name) => teams.get(name)?.queues ?? [])),
];
