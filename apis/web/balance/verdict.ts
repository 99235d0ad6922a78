// Turns the balance's counts into a status and an explanation, which the desk, the CLI and the list of problems show.
import { describeHazard, type Hazard, obstacleIn } from '../../../rabbitmq/hazards/hazard.ts';
import { counted } from '../../../runtime/progress.ts';
import { labelOf, unaccountedIn } from '../../../tables/verify/result.ts';
import type { Balance } from './schema.ts';

type Source = Omit<Balance['sources'][number], 'verdict'>;
/** A balance before it is judged. */
export type Counts = Omit<Balance, 'verdict' | 'sources'> & { sources: Source[] };

export const waitsFor = ({ hazards }: { hazards?: Hazard[] }) => hazards?.find(({ verdict }) => verdict === 'wait');

/** Whether the source is another program's dead-letter queue. */
export const sendsBack = ({ received }: Source): boolean => received?.queues.some((queue) => queue.sends_back) === true;

const faultsOfQueues = ({ received }: Source) =>
  (received?.queues ?? []).flatMap(({ name, state, hazards = [] }) => {
    if (state === 'missing') return `queue ${name} does not exist. Create it, or correct its name in the config.`;
    const obstacle = state === 'unsupported' && obstacleIn(hazards);
    return obstacle ? `${describeHazard(obstacle)}.` : [];
  });
const differingIn = ({ verified = [] }: Source) =>
  verified.flatMap((one) => (one.result && unaccountedIn(one.result) > 0 ? labelOf(one, verified) : []));

export function judgeSource(source: Source): Balance['sources'][number]['verdict'] {
  const { received, difference } = source;
  if (received?.unaccounted) return 'unaccounted';
  if (source.stopped || faultsOfQueues(source).length > 0) return 'stopped';
  if (differingIn(source).length > 0) return 'different';
  if (!source.reachable) return source.has_api === false ? 'unchecked' : 'away';
  if (received) return received.waiting > 0 || source.unpublished ? 'moving' : 'balanced';
  if (difference !== 0) return difference === null ? 'moving' : 'unaccounted';
  return source.changed ? 'changed' : 'balanced';
}

type Verdict = Balance['verdict'];

const countUnknownFates = (sources: readonly Source[]): number =>
  sources.reduce((sum, { received }) => sum + (received?.unknown_fates ?? 0), 0);

/** A letter of unknown fate counts as dead, so it changes the text, but not the state. */
export function judgeBalance(balance: Counts): Verdict {
  const { state, text } = balance.lost === undefined ? judgeCounts(balance) : judgeLoss(balance, balance.lost);
  const letters = countUnknownFates(balance.sources);
  if (letters === 0) return { state, text };
  const warning = `The fate of ${counted(letters, 'letter')} is unknown, because we could have missed another death. Such letters count as dead. order-ingestion status says what to do.`;
  return { state, text: `${text}\n${warning}` };
}

function judgeLoss(balance: Counts, lost: string): Verdict {
  const counts = judgeCounts(balance);
  const text =
    `NOT BALANCED: ${lost}.\nThese counts went back in time with the database, so they cannot show what is missing. ` +
    'Follow docs/recovery.md, and then run: order-ingestion recovery done';
  return { state: 'wrong', text: counts.state === 'wrong' ? `${text}\n${counts.text}` : text };
}

function judgeCounts({ balanced, quiet, sources, queues }: Counts): Verdict {
  const inWaits = sources.reduce((sum, source) => sum + (source.in_waits ?? 0), 0);
  const ofWaits = inWaits > 0 ? `\nScheduled includes ${counted(inWaits, 'message')} in or behind a waiting step.` : '';
  if (balanced === true) {
    const blocked = sources.reduce((sum, source) => sum + (source.blocked ?? 0), 0);
    const note = `\n${blocked} messages wait behind dead letters. Redrive or discard those at the desk, which lists the blocked groups.`;
    const isForeign = sources.length > 0 && sources.every(sendsBack);
    const summary =
      countUnknownFates(sources) > 0
        ? 'The counts add up, but not every outcome is known.'
        : `Balanced: every ${isForeign ? 'letter' : 'row'} is accounted for.`;
    return { state: 'ok', text: `${summary}${blocked > 0 ? note : ''}${ofWaits}` };
  }
  const repair = 'order-ingestion verify lists the rows, and --repair corrects them.';
  const faults = sources.flatMap((one) =>
    [
      ...(one.stopped ?? []).map(({ table, reason }) => `${table} is stopped. ${reason}`),
      ...differingIn(one).map((table) => `${table} differs from the destination. ${repair}`),
      explainDifference(one),
      ...faultsOfQueues(one),
    ].flatMap((fault) => (fault ? `${one.source}: ${fault}` : [])),
  );
  const hint = sources.some(({ stopped }) => stopped) ? ' A stopped table resumes automatically once it is fixed.' : '';
  if (faults.length > 0) return { state: 'wrong', text: [`NOT BALANCED.${hint}`, ...faults].join('\n') };

  const read = sources.flatMap(({ received }) => received?.queues ?? []);
  const unreachable = read.filter(({ state }) => state === 'unreachable').map(({ name }) => name);
  if (unreachable.length > 0) {
    const text = `Unknown: the web process cannot reach the broker of queue ${unreachable.join(' and ')}. order-ingestion doctor says why.`;
    return { state: 'unknown', text };
  }
  if (quiet && sources.every(({ has_api: hasApi }) => hasApi === false)) {
    const text =
      'Balanced as far as the destination knows: nothing is in flight, and every message that has arrived is accounted for.\n' +
      'Publishers do not count what they send, so there is nothing to compare with. If a source has an API, add it to SOURCE_API_URLS.';
    return { state: 'ok', text: text + ofWaits };
  }
  if (quiet) {
    const names = sources.flatMap((one) => (judgeSource(one) === 'away' ? one.source : [])).join(' and ');
    return {
      state: 'unknown',
      text: `Unknown: the web process cannot reach the API of ${names}. Check SOURCE_API_URLS.`,
    };
  }
  const reasons = [
    ...sources.map(({ source, running }) => running && `a run of ${source} is publishing rows`),
    ...read.map(
      ({ name, backlog, ...queue }) =>
        waitsFor(queue)?.text ?? (backlog && `${backlog} messages in queue ${name}, which consumers read`),
    ),
    queues.primary_queue === null && 'the web process cannot reach the broker',
    queues.primary_queue && `${queues.primary_queue} messages in the queues`,
    queues.in_hand === null && 'the management API does not report unacknowledged messages',
    queues.in_hand && `${queues.in_hand} unacknowledged messages at consumers`,
    ...(queues.held ?? []).map(
      ({ lane, service }) => `lane ${lane} is waiting for ${service}, and doctor or the log of the consumer says why`,
    ),
    queues.retries && `${queues.retries} messages are waiting for a retry, a slot or a held group`,
  ].filter((reason) => typeof reason === 'string');
  const why = reasons.join('; ') || 'the numbers are still changing';
  return { state: 'in_progress', text: `Unknown until the system is quiet: ${why}. Try again later.` };
}

/** Explains why a source's counts do not add up and how to fix them. Returns undefined if there is no known difference. */
export function explainDifference({ source, difference, changed, sent, verified: tables, received }: Source) {
  const unaccounted = received?.unaccounted ?? 0;
  const writeOff = (count: number | string) => `order-ingestion recovery write-off ${source} ${count}`;
  const manual = `To correct the balance, run: ${writeOff(unaccounted)}`;
  if (unaccounted > 0)
    return `${unaccounted} received messages are unaccounted for. Their rows were deleted from ingestion.messages. ${manual}`;
  if (unaccounted < 0)
    return `The destination has ${-unaccounted} more messages than were received. Another sender may use this name. ${manual}`;
  if (difference === 0 && changed)
    return `${changed} rows have changed since they were published. POST /v0/process/run of its API publishes them.`;
  if (received || !difference) return undefined;
  if (difference < 0)
    return `${-difference} more messages are settled than the source has rows. Rows may have been deleted there, which verify finds. If a table or one of its kinds was removed from the config, retire it.`;
  const ofRows = `GET /v0/balance/${source}/unaccounted lists the missing rows of tables, and POST /v0/process/clear of the source publishes them again.`;
  const ofSent = (count: number | string) =>
    'The outbox keeps no copy once the broker has confirmed a message, so your application has to send them again. ' +
    `docs/recovery.md says how to find them. Then run: ${writeOff(count)}`;
  if (!sent) return `${counted(difference, 'row is', 'rows are')} unaccounted for. ${ofRows}`;
  if (!tables) return `${difference} messages of ingestion.send are unaccounted for. ${ofSent(difference)}`;
  return `${difference} rows or messages are unaccounted for. ${ofRows} Any that remain are messages of ingestion.send. ${ofSent('<their number>')}`;
}
