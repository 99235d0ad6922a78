/** A planned message: how it is sent, and what happens to it. */
import type { SentMessage } from '../checker/stored.ts';
import type { Job } from './kinds.ts';
import { type KindPlan, OPTIONS } from './options.ts';

const SEND_IN = ['sendIn', 'sendIn at the source'] as const;
export const COMMON_WAYS = ['publisher', 'outbox', ...SEND_IN] as const;
export const WAYS = [...COMMON_WAYS, ...OPTIONS.inlet, 'follow-up', 'child'] as const;
export type Way = (typeof WAYS)[number];

export interface FateRule {
  end: SentMessage['end'];
  due?: 'soon' | 'in a month';
  /** Its effect has to contain the data that replaced the original. */
  isEdited?: boolean;
  job?: Partial<Job>;
  needs?: (way: Way, kind: KindPlan) => boolean;
}
/** The publisher shares its keys with `sendIn`. */
export const byPublisher = (way: Way) => way === 'publisher' || way === 'sendIn';
const isParent = (_: Way, { waits = false }: KindPlan) => waits;
const ABORTED: FateRule = { end: 'discarded', job: { awaitsAbort: true }, needs: (_, { timeout }) => timeout };

/** The actions on a message, which `senders.ts` and `operator.ts` carry out. */
export const FATES = {
  stored: { end: 'stored' },
  'sent twice': { end: 'stored', needs: (way) => way !== 'outbox' && way !== 'follow-up' },
  delayed: { end: 'stored', due: 'soon' },
  scheduled: { end: 'scheduled', due: 'in a month' },
  'canceled by the publisher': { end: 'canceled', due: 'in a month', needs: byPublisher },
  'canceled in SQL': { end: 'canceled', due: 'in a month', needs: (way) => way === 'outbox' },
  'canceled at the desk': { end: 'canceled', due: 'in a month' },
  'canceled with cancelIn': { end: 'canceled', due: 'in a month' },
  'cancel rolled back': { end: 'stored', due: 'soon', needs: (way) => way === 'sendIn' },
  'run now by the publisher': { end: 'stored', due: 'in a month', needs: byPublisher },
  'run now at the desk': { end: 'stored', due: 'in a month' },
  'brought forward': { end: 'stored', due: 'in a month', isEdited: true, needs: byPublisher },
  postponed: { end: 'scheduled', due: 'in a month', needs: byPublisher },
  'held briefly': { end: 'stored', job: { holds: 'briefly' } },
  'held until released': {
    end: 'stored',
    job: { holds: 'for a day', failures: 1 },
    needs: (_, { order }) => order !== 'none',
  },
  dead: { end: 'dead' },
  redriven: { end: 'redriven' },
  'redriven twice': { end: 'redriven' },
  // A message cannot be edited once it has finished a step.
  edited: { end: 'redriven', isEdited: true, job: { untilAllowed: 'is invalid' } },
  discarded: { end: 'discarded' },
  restored: { end: 'restored', needs: (_, { keep }) => !keep },
  erased: { end: 'discarded' },
  'canceled while running': ABORTED,
  'aborted with cancelIn': ABORTED,
  'erased while running': ABORTED,
  'erased when stored': { end: 'stored', needs: (_, { keep, followUps }) => !keep && followUps === 'none' },
  'woken at the desk': { end: 'stored', needs: isParent },
  'canceled while waiting': { end: 'canceled', needs: isParent },
  'erased while waiting': { end: 'canceled', needs: isParent },
} satisfies Record<string, FateRule>;
export type Fate = keyof typeof FATES;

/** Senders and the operator add the times and the ID as they learn them. */
export interface Planned extends SentMessage {
  way: Way;
  /** It is sent with `ingestion.send_job`, which otherwise behaves like `sendIn`. */
  isFromSql?: boolean | undefined;
  fate: Fate;
  job: Job;
  /** Milliseconds from the time at which it is sent. */
  delay?: number;
  followUp?: Planned;
  children?: Planned[];
  id?: string;
}

/** The messages of one group, which one sender sends one after the other. `after` counts milliseconds from the start of the round. */
export interface Series {
  after: number;
  messages: Planned[];
  /** Milliseconds before each message. Without them, the messages share a transaction if their way has one. */
  gaps?: number[];
}
