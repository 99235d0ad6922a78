// Desks with different databases can share a virtual host, so they claim their dead-letter queues in the broker. A claim is a binding from a
// desk's marker to itself, with the queue's name as its key. It outlasts restarts, shows in every survey, and touches no other program's queue.
import { type BrokerConnection, onChannel, replyCodeOf } from './connection.ts';
import { type Hazard, hazard } from './hazards/hazard.ts';
import { isDeskMarker } from './markers.ts';
import { MARK_KEY } from './progress-marks.ts';
import type { Survey } from './survey.ts';

/** Only one database can use a prefix in a virtual host, so these two identify a desk. `home` is URL-encoded. */
export interface Desk {
  prefix: string;
  home: string;
}

export interface Claim extends Desk {
  exchange: string;
  queue: string;
  /** In ISO 8601. */
  since: string;
}

/** A released claim leaves a binding with these arguments, because the statistics still include that desk's polls. */
const RELEASED = { released: true };

const markersIn = (survey: Survey) => [...survey.exchanges.values()].filter(({ name }) => isDeskMarker(name));

const claimedBySurvey = new WeakMap<Survey, Set<string>>();

/** Whether a desk owns the queue, or has owned it. */
export function wasClaimed(survey: Survey, queue: string): boolean {
  const claimed =
    claimedBySurvey.get(survey) ?? new Set(markersIn(survey).flatMap(({ bindings }) => bindings.map(({ key }) => key)));
  claimedBySurvey.set(survey, claimed);
  return claimed.has(queue);
}

const claimsBySurvey = new WeakMap<Survey, Map<string, Claim[]>>();

/** Maps each queue to its claims, oldest first. The first one owns the queue. */
export function claimsIn(survey: Survey): ReadonlyMap<string, readonly Claim[]> {
  const known = claimsBySurvey.get(survey);
  if (known) return known;
  const all = markersIn(survey).flatMap(({ name: exchange, bindings }) =>
    bindings.flatMap(({ key: queue, arguments: { prefix, home, since } }) =>
      typeof since === 'string' ? { exchange, queue, prefix: String(prefix), home: String(home), since } : [],
    ),
  );
  const claims = new Map<string, Claim[]>();
  for (const claim of all.sort((a, b) => (isOlder(a, b) ? -1 : 1)))
    claims.set(claim.queue, [...(claims.get(claim.queue) ?? []), claim]);
  claimsBySurvey.set(survey, claims);
  return claims;
}

export const isOlder = (claim: Claim, other: Claim): boolean =>
  claim.since === other.since ? claim.exchange < other.exchange : claim.since < other.since;

export const isOfDesk = (claim: Claim, { prefix, home }: Desk): boolean =>
  claim.prefix === prefix && claim.home === home;

/** Returns the claim by which another desk owns the queue. */
export function rivalOf(survey: Survey, queue: string, desk: Desk): Claim | undefined {
  const [owner] = claimsIn(survey).get(queue) ?? [];
  return owner && !isOfDesk(owner, desk) ? owner : undefined;
}

export const ownedByRival = ({ queue, prefix, exchange }: Claim): Hazard =>
  hazard(
    'wait',
    `another desk, with the prefix "${prefix}", owns queue ${queue}, so we leave it alone`,
    `To move it here, run desk --give-back for that desk. If that desk is gone, delete the exchange ${exchange}`,
  );

/** Rejects with the broker's error. */
export const changeClaims = (connection: BrokerConnection, added: readonly Claim[], released: readonly Claim[]) =>
  onChannel(connection, async (channel) => {
    for (const { exchange, queue, ...rest } of added) await channel.bindExchange(exchange, exchange, queue, rest);
    for (const { exchange, queue, ...rest } of released) {
      await channel.bindExchange(exchange, exchange, queue, RELEASED);
      await channel.unbindExchange(exchange, exchange, queue, rest);
    }
  });

/** Tells another desk which queues we have polled, before our `markers` are deleted. Does nothing if we may not change its marker. */
export async function passOnReleased(
  connection: BrokerConnection,
  survey: Survey,
  markers: readonly string[],
  heir: string,
) {
  const queues = new Set(markers.flatMap((name) => survey.exchanges.get(name)?.bindings.map(({ key }) => key) ?? []));
  queues.delete(MARK_KEY);
  await onChannel(connection, async (channel) => {
    for (const queue of queues) await channel.bindExchange(heir, heir, queue, RELEASED);
  }).catch((error: unknown) => {
    if (replyCodeOf(error) === undefined) throw error;
  });
}
