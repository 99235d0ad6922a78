// Decides which dead and retrying letters can return to the dead-letter queues that we took them from, and leaves the broker afterward.
import { writeAudit } from '../../db/destination/access/users.ts';
import { countUnknownAmong, hasIdAmong } from '../../db/destination/dead-letters/fates.ts';
import { noteGivenBack } from '../store/given-back-queues.ts';
import { readOrigin, readVirtualHostNames } from '../store/origins.ts';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { isTiedToBroker } from '../../db/destination/recovery/pairing.ts';
import { type Pool, relationExists } from '../../db/pool.ts';
import { DESK_KIND, matchesQueue, shownName, splitKindName } from '../../messages/virtual-hosts.ts';
import { type BrokerConnection, replyCodeOf } from '../../rabbitmq/connection.ts';
import { describeHazard, type Hazard, listOf, obstacleIn } from '../../rabbitmq/hazards/hazard.ts';
import { type Returning, returningHazards, whyWouldExpire } from '../../rabbitmq/hazards/returning.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { matchesVirtualHost, unmatchedAmong } from '../../rabbitmq/virtual-hosts.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { createLogger } from '../../runtime/logger.ts';
import { shellWord } from '../../runtime/shell.ts';
import { brokerIn, homeOf, type Look, withDatabase, withSurvey } from '../plan/look.ts';
import { sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { findKindsWithLetters, listHeldIds } from '../store/returns.ts';
import { heldLetters } from './held.ts';
import type { StoredLetter } from '../letter.ts';
import { listTakenQueues, releaseClaims, removeExchanges } from './leaving.ts';
import { belongsTo, describePlace, isAt, isHomeOfUnrecorded, placeOf, replaceCommandFor } from '../plan/origin.ts';
import { createPublisher } from '../send/publish.ts';
import { requireNoConsumer, returnLetters } from './returns.ts';

/** `refusal` says why the letters of this queue stay with us, and `warning` how the queue may lose them later. */
export interface Return {
  /** The queue's name as output shows it, such as `billing.dlq@staging`. */
  queue: string;
  letters: number;
  refusal?: string | undefined;
  warning?: string | undefined;
}

export interface GivingBack {
  databaseUrl: string;
  /** Patterns for the virtual hosts. The default is that of the URL. */
  virtualHosts?: readonly string[] | undefined;
  /** Only gives back the letters that we took from the queues that match this pattern. */
  queue?: string | undefined;
  /** Gets what would be given back, a description of the virtual hosts, and the number of letters of unknown fate. Resolves with true to go on. */
  confirm: (returns: readonly Return[], place: string, unknownFates: number) => Promise<boolean>;
}

export interface GivenBack {
  /** The letters that are still with us. */
  left: Return[];
  /** Each text says why our exchanges stay in a virtual host from which we have no such letters. */
  remnants: string[];
}

type Planned = Return & { kind: string; name: string; ids: string[]; bytes: number };

/** A virtual host, and the kinds whose letters we try to give back there. */
interface Visit {
  virtualHost: string;
  kinds: string[];
  planned: Planned[];
  /** Undefined if we cannot enter it. */
  place?: string;
}

/**
 * Resolves with undefined if the operator has declined. Rejects with a `ConfigurationError` while a consumer of these letters is running,
 * because it would take them again.
 */
export const giveLettersBack = (env: NodeJS.ProcessEnv, options: GivingBack): Promise<GivenBack | undefined> =>
  withDatabase(options.databaseUrl, 'desk: giving back', async (pool) => {
    if (!(await relationExists(pool, 'ingestion.messages')))
      throw new ConfigurationError(
        'This database has no letters, because we have never used it. Check DESTINATION_DATABASE_URL',
      );
    const logger = createLogger('desk', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
    await prepareDestination(options.databaseUrl, new Map(), logger, env.MIGRATE !== 'off');
    const visits = await chooseVisits(env, pool, options);
    const kinds = visits.flatMap((visit) => visit.kinds);
    await requireNoConsumer(pool, kinds);
    for (const visit of visits) await planVisit(env, pool, visit, options);
    const planned = visits.flatMap((visit) => visit.planned);
    const places = visits.flatMap((visit) => (visit.planned.some(isOpen) ? (visit.place ?? []) : []));
    if (!(await options.confirm(planned, listOf(places), await countUnknownFatesIn(pool, planned)))) return undefined;
    await requireNoConsumer(pool, kinds);
    if (planned.some(isOpen)) {
      await writeAudit(pool, {
        actor: 'desk',
        action: 'give_back',
        detail: { kinds, queues: planned.filter(isOpen).length },
      });
    }
    const remnants: string[] = [];
    for (const visit of visits.filter(({ place }) => place !== undefined)) {
      const why = await withSurvey(env, visit.virtualHost, (look) => returnAll(pool, look, visit, options));
      if (why !== undefined) remnants.push(`Our exchanges stay in virtual host ${visit.virtualHost}, because ${why}`);
    }
    return { left: planned.filter(({ letters }) => letters > 0), remnants };
  });

const isOpen = ({ refusal }: Return): boolean => refusal === undefined;

const countUnknownFatesIn = (pool: Pool, planned: readonly Planned[]): Promise<number> =>
  countUnknownAmong(pool, hasIdAmong(planned.filter(isOpen).flatMap(({ ids }) => ids)));

const isWanted = (name: string, virtualHost: string, { queue }: GivingBack): boolean =>
  queue === undefined || matchesQueue(queue, { name, virtualHost });

/** Without patterns, all kinds are tried at the virtual host of the URL, so that the operator learns where the other letters came from. */
async function chooseVisits(env: NodeJS.ProcessEnv, pool: Pool, { virtualHosts }: GivingBack): Promise<Visit[]> {
  const home = homeOf(brokerIn(env));
  const origins = await readVirtualHostNames(pool);
  const kinds = [...new Set([DESK_KIND, ...origins.keys(), ...(await findKindsWithLetters(pool))])];
  if (!virtualHosts) return [{ virtualHost: home, kinds, planned: [] }];
  const hostOf = (kind: string) => origins.get(kind) ?? home;
  const names = [...new Set(kinds.map(hostOf))].filter((name) => matchesVirtualHost(virtualHosts, name)).sort();
  const [unmatched] = unmatchedAmong(virtualHosts, names);
  if (unmatched !== undefined)
    throw new ConfigurationError(
      `--vhost: this database has never read a virtual host that matches ${JSON.stringify(unmatched)}`,
    );
  return names.map((name) => ({
    virtualHost: name,
    kinds: kinds.filter((kind) => hostOf(kind) === name),
    planned: [],
  }));
}

/** Fills in what the visit would give back. With patterns, a virtual host that we cannot enter does not stop the others. */
async function planVisit(env: NodeJS.ProcessEnv, pool: Pool, visit: Visit, options: GivingBack): Promise<void> {
  try {
    await withSurvey(env, options.virtualHosts && visit.virtualHost, async (look) => {
      const { survey, connection } = look;
      const checks = new Map<string, OriginCheck>();
      for (const kind of visit.kinds) checks.set(kind, await originCheckFor(pool, kind, connection));
      const refusalOf = (kind: string, letter: StoredLetter) =>
        checks.get(kind)?.(letter) ?? whyWouldExpire(survey.queues.get(letter.queue), letter.properties.expiration);
      visit.planned = await planReturns(pool, visit, options, refusalOf);
      // A queue can be given back without letters, so that we stop expecting to read it.
      const { queue } = options;
      const taken = queue === undefined ? [] : await listTakenQueues(pool, look);
      const withLetters = new Set(visit.planned.map(({ name }) => name));
      for (const name of taken.filter((one) => !withLetters.has(one) && isWanted(one, visit.virtualHost, options)))
        visit.planned.push({
          kind: DESK_KIND,
          name,
          queue: shownName(name, look.place),
          letters: 0,
          ids: [],
          bytes: 0,
        });
      visit.place = describePlace(placeOf(connection));
      for (const one of visit.planned.filter((each) => isOpen(each) && each.letters > 0)) {
        const hazards = await hazardsOf(one, survey, connection);
        [one.refusal, one.warning] = [obstacleIn(hazards), hazards[0]].map((found) => found && describeHazard(found));
      }
    });
  } catch (error) {
    if (!(options.virtualHosts && error instanceof ConfigurationError)) throw error;
    visit.planned = await planReturns(pool, visit, options, () => error.message);
  }
}

/** Resolves with the reason if our exchanges have to stay although no letter is left. */
async function returnAll(pool: Pool, look: Look, { virtualHost, kinds, planned }: Visit, options: GivingBack) {
  const publisher = createPublisher(look.connection);
  const here = planned.filter(isOpen);
  if (options.queue !== undefined) for (const one of here) await noteGivenBack(pool, sourceOfQueue(one.queue), one.ids);
  for (const one of here) await returnLetters(pool, kinds, one, publisher);
  const left = planned.filter(({ letters }) => letters > 0);
  await releaseClaims(
    pool,
    look,
    (name) => isWanted(name, virtualHost, options) && !left.some((one) => one.name === name),
  );
  if (options.queue !== undefined) return undefined;
  const ownKinds = await kindsAt(pool, kinds, look.connection);
  return ownKinds.length === 0 || left.some(({ kind }) => ownKinds.includes(kind))
    ? undefined
    : removeExchanges(pool, look, ownKinds);
}

/** Lists those of the kinds whose letters belong to the connection's virtual host. */
async function kindsAt(pool: Pool, kinds: readonly string[], connection: BrokerConnection): Promise<string[]> {
  const found: string[] = [];
  for (const kind of kinds) {
    const origin = await readOrigin(pool, [kind]);
    const isOfOlderDesk = async () =>
      kind === DESK_KIND &&
      (await isTiedToBroker(pool)) &&
      isHomeOfUnrecorded(pool, connection, { names: [kind], isAtHome: true });
    const isHere = origin ? await isAt(connection, origin.host) : await isOfOlderDesk();
    if (isHere) found.push(kind);
  }
  return found;
}

/** Groups the letters by their queue, and sets those aside for which `refusalOf` has a reason. */
async function planReturns(
  pool: Pool,
  { virtualHost, kinds }: Visit,
  options: GivingBack,
  refusalOf: (kind: string, letter: StoredLetter) => string | undefined,
): Promise<Planned[]> {
  const planned = new Map<string, Planned>();
  for await (const batch of heldLetters(pool, await listHeldIds(pool, kinds)))
    for (const { kind, letter } of batch) {
      const { queue: name } = letter;
      const place = splitKindName(kind);
      if (!isWanted(name, place?.virtualHost ?? virtualHost, options)) continue;
      const [queue, refusal] = [shownName(name, place), refusalOf(kind, letter)];
      const key = JSON.stringify([queue, refusal]);
      const own = planned.get(key) ?? { kind, name, queue, refusal, letters: 0, ids: [], bytes: 0 };
      own.letters = own.ids.push(letter.messageId);
      own.bytes += letter.body.length + letter.rawProperties.length;
      planned.set(key, own);
    }
  return [...planned.values()];
}

/** Returns why a letter must not go to our virtual host, or undefined if it came from there. */
type OriginCheck = (letter: StoredLetter) => string | undefined;

async function originCheckFor(pool: Pool, kind: string, connection: BrokerConnection): Promise<OriginCheck> {
  const elsewhere = (place = 'another broker or virtual host') =>
    `they came from ${place}. Set RABBITMQ_URL to that. If this one replaces it, run: ${replaceCommandFor(kind)}`;
  const origin = await readOrigin(pool, [kind]);
  if (origin) {
    const name = decodeURIComponent(origin.host.name);
    if (splitKindName(kind) && origin.host.name !== placeOf(connection).name)
      return () => `they came from virtual host ${name}. Add --vhost ${shellWord(name)}`;
    if (!(await isAt(connection, origin.host))) return () => elsewhere(describePlace(origin.host));
    return (letter) => (belongsTo(letter, origin) ? undefined : elsewhere());
  }
  // Only the config knows whether such a kind has a `url`.
  if (kind !== DESK_KIND) return () => `the virtual host of kind ${kind} is not recorded. Start its consumer once`;
  const isHome = await isHomeOfUnrecorded(pool, connection, { names: [kind], isAtHome: true });
  return () => (isHome ? undefined : elsewhere());
}

async function hazardsOf(
  letters: Omit<Returning, 'ready'>,
  survey: Survey,
  connection: BrokerConnection,
): Promise<Hazard[]> {
  const { maxLength, statistics } = survey.queues.get(letters.name) ?? {};
  const counting = maxLength === undefined ? undefined : readQueue(connection, letters.name);
  const counts = await counting?.catch((error: unknown) => {
    if (replyCodeOf(error) === undefined) throw error;
    return undefined;
  });
  return returningHazards(survey, { ...letters, ready: (counts ?? statistics)?.ready ?? 0 });
}
