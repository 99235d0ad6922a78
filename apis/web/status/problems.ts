// Defines every problem that the system can detect. The pages, the CLI and notifications only display the findings. To add a problem, add
// its code to schema.ts. The compiler then requires a rule here, UI strings, and a test case.
import { describeLoss } from '../../../db/destination/recovery/losses.ts';
import { inVirtualHost } from '../../../messages/virtual-hosts.ts';
import { counted } from '../../../runtime/progress.ts';
import { REPORTED_FOR } from '../../../tables/read/table-state.ts';
import { isConclusive, unaccountedIn } from '../../../tables/verify/result.ts';
import { explainDifference } from '../balance/verdict.ts';
import { groupedBy } from '../by-kind.ts';
import { configMismatch, ignoredOption, notConfigured } from './configs.ts';
import { crashing } from './crashing.ts';
import type { Facts } from './facts.ts';
import { failing } from './failing.ts';
import { harmfulPolicy, neverDied, queueFlooded, queueLeftAlone, queueUnavailable, redriveWaiting } from './hazards.ts';
import type { Finding, ProblemType, Rule } from './rule.ts';
import { knownDeadOf, knownEscalated } from './known-causes.ts';
import { isLate, LATE } from './late.ts';
import { isBrokerDown } from './outage.ts';
import {
  eachKind,
  eachLane,
  eachSource,
  ifAny,
  kindsOf,
  overIf,
  overInLane,
  overInSource,
  rule,
  STANDSTILL,
} from './rule.ts';
import { retriesControlled, retriesEndless, retriesWaiting, serviceFailing } from './retries.ts';
import { scheduleOverdue } from './schedules.ts';
import { stalled } from './stalled.ts';
import { fateUnknown } from './unknown-fates.ts';
import { unknownSteps } from './unknown-steps.ts';
import { waitsBlocked } from './waits-blocked.ts';

export const findProblems = (facts: Facts): Finding[] =>
  Object.entries(RULES).flatMap(([type, one]) => one.find(facts).map((found) => ({ type, ...found }) as Finding));

const number = (count: number) => count.toLocaleString('en-US');
const sentence = (reason: string) => reason.replace(/\.?$/, '.');
const messagesWait = (count: number) => counted(count, 'message waits', 'messages wait');

/** Returns the stored `verify` results. Skips leftover results for tables that their source no longer lists. */
const currentVerifications = ({ verifications, answers }: Facts) =>
  verifications.filter(({ source, table, kind }) => {
    const { tables, stopped = [] } = answers.get(source) ?? {};
    const isListed = tables?.some((one) => one.table === table && one.kind === kind) ?? true;
    return isListed || stopped.some((one) => one.table === table);
  });

/** Problems of equal severity are shown in this order. */
export const RULES: Record<ProblemType, Rule> = {
  destination_unavailable: rule({
    severity: null,
    // Facts can't be read while the destination is down. Instead, the overview responds with 503 and notifications/outage.ts reports the outage.
    find: () => [],
    summary: () => 'The destination database does not respond',
    absence: () => 'over',
    over: () => 'the destination database responds again',
  }),
  destination_unwritable: rule({
    severity: 'problem',
    find: ({ unwritable: detail }) => (detail ? [{ kinds: [], detail }] : []),
    summary: () => 'The destination database takes no writes',
    text: ({ detail }) => `The destination database takes no writes: ${sentence(detail)}`,
    absence: () => 'over',
    over: () => 'the destination database takes writes again',
  }),
  check_failed: rule({
    severity: 'unknown',
    find: (facts) =>
      [facts.scheduler, facts.drift, facts.balance, facts.failures, facts.blockedWaits, facts.declined].every(
        Boolean,
      ) &&
      facts.overdue &&
      (facts.standstills || facts.unwritable || isBrokerDown(facts))
        ? []
        : [{ kinds: [] }],
    summary: () => 'The health check is incomplete. The log of the web process says why',
    absence: () => 'over',
    over: () => 'the health check is complete again',
  }),
  broker_unavailable: rule({
    severity: 'problem',
    find: (facts) => (isBrokerDown(facts) ? [{ kinds: [] }] : []),
    summary: () => 'The broker does not respond',
    absence: () => 'over',
    over: () => 'the broker responds again',
  }),
  broker_blocked: rule({
    severity: 'problem',
    find: ({ alarm: detail }) => (detail ? [{ kinds: [], detail }] : []),
    summary: () => 'The broker has a memory or disk alarm',
    text: ({ detail }) => `RabbitMQ has raised an alarm, so ${detail}. Free memory or disk space on its nodes.`,
    absence: (_, facts) => overIf(!isBrokerDown(facts)),
    over: () => 'the broker accepts messages again',
  }),
  broker_mismatch: rule({
    severity: 'problem',
    find: ({ disagreement: detail }) => (detail ? [{ kinds: [], detail }] : []),
    summary: () => 'Processes disagree about the broker',
    absence: () => 'over',
    over: () => 'all processes agree about the broker',
  }),
  harmful_policy: harmfulPolicy,
  config_mismatch: configMismatch,
  ignored_option: ignoredOption,
  data_lost: rule({
    severity: 'problem',
    find({ losses }) {
      const what = losses.map(describeLoss).join(', and ');
      const detail = `${what}. Follow docs/recovery.md, and then run: order-ingestion recovery done`;
      return losses.slice(0, 1).map(({ noticedAt }) => ({ kinds: [], since: noticedAt.toISOString(), detail }));
    },
    summary: () => 'A server has lost data',
    text: ({ detail }) => `A server has lost data: ${detail}`,
    absence: () => 'over',
    over: () => 'an operator has dealt with the loss of data',
  }),
  not_ready: rule({
    severity: 'problem',
    find({ reports, answers }) {
      const all = [...reports, ...[...answers.values()].flatMap((answer) => answer?.report ?? [])];
      const distinct = new Map(all.map((report) => [report.process, report]));
      return [...distinct.values()].map(({ process, since, reason: detail = '' }) => ({
        kinds: [],
        process,
        since,
        detail,
      }));
    },
    summary: ({ process }) => `Process ${process} is not ready`,
    text: ({ process, detail }) => `Process ${process} is not ready: ${sentence(detail)}`,
    absence: () => 'over',
    over: ({ process }) => `process ${process} is ready again, or has stopped`,
    many: ['# processes are not ready', '# processes are ready again, or have stopped'],
    causes: ['destination_unwritable', 'broker_unavailable', 'broker_blocked'],
  }),
  crashing,
  source_unavailable: rule({
    severity: 'problem',
    section: 'balance',
    find: (facts) =>
      eachSource(facts, (answer) => (answer ? [] : [{}])).map((found) => ({
        ...found,
        detail: facts.sourceErrors.get(found.source) ?? '',
      })),
    summary: ({ source }) => `Source ${source} does not respond`,
    text: ({ source, detail }) =>
      `The API of source ${source} does not respond, or cannot read its database. ${detail}`.trim(),
    absence: overInSource,
    over: ({ source }) => `source ${source} responds again`,
    many: ['# sources do not respond', '# sources respond again'],
  }),
  source_outdated: rule({
    severity: 'warning',
    find: (facts) => eachSource(facts, (answer) => (answer?.outdated ? [{ detail: answer.outdated }] : [])),
    summary: ({ source }) => `Source ${source} needs an update`,
    absence: overInSource,
    over: ({ source }) => `source ${source} is up to date`,
  }),
  queue_unavailable: queueUnavailable,
  queue_left_alone: queueLeftAlone,
  queue_flooded: queueFlooded,
  never_died: neverDied,
  fate_unknown: fateUnknown,
  known_escalated: knownEscalated,
  redrive_waiting: redriveWaiting,
  service_failing: serviceFailing,
  retries_waiting: retriesWaiting,
  retries_endless: retriesEndless,
  retries_paused: retriesControlled('paused'),
  retries_stopped: retriesControlled('stopped'),
  unbalanced: rule({
    severity: 'problem',
    section: 'balance',
    find: (facts) =>
      (facts.balance?.sources ?? []).flatMap((one) => {
        const detail = explainDifference(one);
        return detail ? { kinds: kindsOf(facts, one.source), source: one.source, detail } : [];
      }),
    summary: ({ source }) => `Source ${source} is not balanced`,
    absence({ source }, { balance }) {
      const one = balance?.sources.find((other) => other.source === source);
      if (balance && !one?.has_api) return 'unwatched';
      // A source's tables can only be balanced while it is idle, so the problem is not resolved until we see a difference of 0. Webhook and
      // queue sources need no such proof, because their counts are always conclusive.
      return (one?.received ?? one?.difference === 0) ? 'over' : 'unchecked';
    },
    over: ({ source }) => `source ${source} is balanced again`,
  }),
  table_stopped: rule({
    severity: 'problem',
    section: 'balance',
    find: (facts) =>
      eachSource(facts, (one) =>
        (one?.stopped ?? []).map(({ table, problem, reason: detail }) => ({ table, problem, detail })),
      ),
    summary: ({ source, table }) => `Table ${table} of source ${source} is stopped`,
    text: ({ table, detail }) => `Table ${table} is stopped. ${detail}`,
    absence: overInSource,
    over: ({ source, table }) => `table ${table} of source ${source} is no longer stopped`,
    many: ['# tables are stopped', '# tables are no longer stopped'],
  }),
  schema_added: rule({
    severity: null,
    section: 'balance',
    // Columns that were added together are reported together. `columns` is empty if the table itself is new.
    find: (facts) =>
      eachSource(facts, (answer) =>
        groupedBy(answer?.added ?? [], ({ table, since }) => `${table} ${since}`).flatMap(([, all]) =>
          all[0]?.since
            ? { table: all[0].table, since: all[0].since, columns: all.flatMap((one) => one.column ?? []) }
            : [],
        ),
      ),
    summary: ({ source, table, columns }) =>
      columns.length === 0
        ? `Source ${source} has the new table ${table}`
        : `Table ${table} of source ${source} has ${counted(columns.length, 'new column')}: ${columns.join(', ')}`,
    // A new table or column is announced, but never "resolved". Remember it until the source stops reporting it, or we would announce it twice.
    absence: ({ source, since }, { answers, now }) =>
      answers.get(source) && now.getTime() - Date.parse(since) > REPORTED_FOR ? 'unwatched' : 'unknown',
    over: () => '',
    many: ['# tables are new or have new columns', ''],
  }),
  column_waiting: rule({
    severity: 'warning',
    section: 'balance',
    find: (facts) =>
      eachSource(facts, (answer) =>
        (answer?.added ?? []).flatMap(({ table, column, waits }) =>
          waits && column ? { table, column, detail: waits } : [],
        ),
      ),
    summary: ({ source, table, column }) =>
      `Column ${column} of table ${table} of source ${source} waits for a decision`,
    text: ({ detail }) => `${detail}.`,
    absence: overInSource,
    over: ({ source, table, column }) => `column ${column} of table ${table} of source ${source} no longer waits`,
    many: ['# columns wait for a decision', '# columns no longer wait'],
  }),
  differences: rule({
    severity: 'problem',
    section: 'balance',
    find: (facts) =>
      currentVerifications(facts).flatMap(({ source, table, kind, endedAt, result }) => {
        const [{ missing, different, surplus }, count, since] = [result, unaccountedIn(result), endedAt.toISOString()];
        return count > 0 ? { kinds: [kind], source, table, kind, missing, different, surplus, count, since } : [];
      }),
    summary: ({ source, table, missing, different, surplus }) =>
      `Table ${table} of source ${source} differs from the destination: ${number(missing)} missing, ${number(different)} different, ${number(surplus)} surplus`,
    text: ({ table, count }) =>
      `${counted(count, 'row')} of table ${table} differed from the destination at the last comparison.`,
    absence({ source, table, kinds: [kind] }, facts) {
      const latest = currentVerifications(facts).find(
        (v) => v.source === source && v.table === table && v.kind === kind,
      );
      return latest ? overIf(isConclusive(latest.result)) : 'unwatched';
    },
    over: ({ source, table }) => `verify found no more differences in table ${table} of source ${source}`,
    many: ['# tables differ from the destination', 'verify found no more differences in # tables'],
  }),
  drift: rule({
    severity: 'warning',
    section: 'balance',
    find: ({ drift = [], tables }) =>
      drift.flatMap(({ source, table, isStopped, reason: detail }) => {
        const kinds = tables.flatMap((one) => (one.source === source && one.table === table ? (one.kind ?? []) : []));
        return kinds.length > 0
          ? { kinds, source, table, detail, ...(isStopped && { severity: 'problem' as const }) }
          : [];
      }),
    summary: ({ table }) => `The copy of table ${table} does not match its source`,
    text: ({ table, detail }) => `The copy of table ${table} does not match its source: ${detail}`,
    absence: (_, { drift }) => overIf(drift),
    over: ({ table }) => `the copy of table ${table} matches its source again`,
  }),
  lagging: rule({
    severity: 'warning',
    find: ({ tables }) =>
      tables.flatMap(({ source, table, kind, lag_seconds: lag }) =>
        kind && lag && lag > LATE ? { kinds: [kind], source, table, kind, count: Math.round(lag) } : [],
      ),
    summary: ({ table }) => `Changes of table ${table} have waited in the source for more than ${LATE / 60} minutes`,
    absence: overInSource,
    over: ({ table }) => `table ${table} no longer lags`,
    causes: [...STANDSTILL, 'table_stopped'],
  }),
  no_consumer: rule({
    severity: 'problem',
    find: (facts) => eachLane(facts, ({ consumers, kinds }) => consumers === 0 && kinds.length > 0 && {}),
    summary: ({ lane }) => `No consumer reads lane ${lane}`,
    absence: (stored, facts) => overInLane(stored, facts, ({ consumers }) => consumers !== null),
    over: ({ lane }) => `lane ${lane} has a consumer again`,
    many: ['# lanes have no consumer', '# lanes have a consumer again'],
  }),
  stalled,
  lane_held: rule({
    severity: 'problem',
    section: 'lanes',
    find: (facts) =>
      eachLane(
        facts,
        ({ waits_for: detail, waits_since: since }) => detail !== null && since !== null && { detail, since },
      ),
    summary: ({ lane }) => `Lane ${lane} is held`,
    text: ({ lane, detail }) => `Lane ${lane} waits for ${sentence(detail)}`,
    // Only a running lane proves recovery: a hold also disappears when its consumer exits, and a paused lane never probes the service.
    absence: (stored, facts) => overInLane(stored, facts, (lane) => lane.consumers && lane.paused_at === null),
    over: ({ lane }) => `lane ${lane} is no longer held`,
    many: ['# lanes are held', '# lanes are no longer held'],
  }),
  lane_paused: rule({
    severity: 'warning',
    section: 'lanes',
    find: (facts) =>
      eachLane(
        facts,
        ({ paused_at: since, paused_by: by }) => since !== null && { since, detail: by ?? 'an operator' },
      ),
    summary: ({ lane }) => `Lane ${lane} is paused`,
    text: ({ lane, detail }) => `Lane ${lane} was paused by ${detail}.`,
    absence: (stored, facts) => overInLane(stored, facts, () => true),
    over: ({ lane }) => `lane ${lane} was resumed`,
  }),
  groups_held: rule({
    severity: 'warning',
    section: 'held',
    find: (facts) =>
      eachLane(
        facts,
        // The letters of other programs are held, too, but their own problems say more.
        ({ name, kinds }) =>
          !kinds.some((kind) => facts.sendingBack?.includes(kind)) && ifAny(facts.scheduler?.get(name)?.heldGroups),
      ),
    summary: ({ lane, count }) => `Handlers hold ${counted(count, 'group')} of lane ${lane}`,
    absence: (stored, facts) => overInLane(stored, facts, () => facts.scheduler),
    over: ({ lane }) => `no group of lane ${lane} is held`,
    causes: STANDSTILL,
  }),
  dead_letters: rule({
    severity: 'problem',
    section: 'groups',
    find: (facts) => eachKind(facts, ({ kind, dead }) => ifAny(dead - knownDeadOf(facts, kind))),
    summary: ({ count, kind }) =>
      `${counted(count, 'dead letter needs', 'dead letters need')} a decision${inVirtualHost(kind)}`,
    // Channels get one digest per cause rather than per kind. See notifications/plan.ts.
    notifiedAs: 'dead_letters',
  }),
  blocked: rule({
    severity: 'problem',
    section: 'blocked',
    find: (facts) => eachKind(facts, ({ blocked }) => ifAny(blocked)),
    summary: ({ count }) => `${messagesWait(count)} behind a dead letter`,
    notifiedAs: 'groups_blocked',
  }),
  groups_blocked: rule({
    severity: null,
    section: 'blocked',
    find: ({ scheduler = [], lanes }) =>
      [...scheduler].flatMap(([lane, { blockedGroups: groups, blocked: messages }]) =>
        groups > 0 ? { kinds: lanes.find(({ name }) => name === lane)?.kinds ?? [], lane, groups, messages } : [],
      ),
    summary: ({ lane, groups, messages }) =>
      `Dead letters block ${counted(groups, 'group')} in lane ${lane}, with ${counted(messages, 'message')} waiting`,
    absence: (_, { scheduler }) => overIf(scheduler),
    over: ({ lane }) => `no group in lane ${lane} is blocked`,
    many: ['Dead letters block groups in # lanes', '# lanes no longer have blocked groups'],
  }),
  waits_blocked: waitsBlocked,
  unknown_steps: unknownSteps,
  failing,
  late: rule({
    severity: 'warning',
    find: (facts) => eachKind(facts, ({ oldest_waiting_at: since }) => isLate(since, facts) && { since }),
    summary: () => `The oldest message has waited for more than ${LATE / 60} minutes`,
    absence: () => 'over',
    over: () => 'no message is late',
    causes: [...STANDSTILL, 'not_configured'],
  }),
  schedule_overdue: scheduleOverdue,
  not_configured: notConfigured,
};
