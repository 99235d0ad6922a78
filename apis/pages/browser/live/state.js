/** @import { Delta, Snapshot } from '../../../web/feed/messages.ts' */
/** @typedef {import('../../../web/feed/messages.ts').ServerFrame} ServerFrame */
/** @typedef {import('../../../web/feed/messages.ts').Bucket} Bucket */
/** @typedef {import('../../../web/schemas.ts').Totals} Totals */
/** @typedef {import('../../../web/schemas.ts').AttemptEvent} AttemptEvent */
/** @typedef {AttemptEvent['outcome']} Outcome */
/** @typedef {ReturnType<typeof createFeedState>['state']} FeedState */
/** @typedef {import('../view/page.js').Page<typeof import('../text/live-texts.js').liveTexts>} FirstPage */

/**
 * The live page's context. `refresh()` spreads a redraw over several frames. `draw()` redraws at once, for responses to user input.
 * @typedef {ReturnType<typeof import('../view/session.js').withSession<FirstPage>> & { state: FeedState, refresh: () => void,
 *   openMessage: (messageId: string) => void }} LivePage
 */

/** Listed in legend order, which is also the stacking order. */
export const OUTCOMES = /** @type {const} */ (['succeeded', 'ended', 'retrying', 'dead']);

/** The number of bars in the chart. The server keeps the same number of buckets. */
export const BARS = 150;

/** Holds the system state, which is updated by applying feed frames in order. */
export function createFeedState() {
  const connecting = /** @type {const} */ ({ state: 'connecting', since: '' });
  const state = {
    /** False until the live feed has sent the initial state. */
    known: false,
    at: '',
    maxAttempts: 5,
    connections: /** @type {Snapshot['connections']} */ ({ endput: connecting, broker: connecting }),
    totals: /** @type {Totals | null} */ (null),
    rates: /** @type {Snapshot['rates']} */ ({
      over_seconds: 1,
      outcomes: { succeeded: 0, retrying: 0, dead: 0 },
      from_retry: 0,
      sources: [],
    }),
    /** From the overview, because the feed does not distinguish the states of unfinished messages. Null if it cannot be read. */
    kinds: /** @type {import('../../../web/status/schema.ts').KindOverview[] | null} */ (null),
    bucketSeconds: 2,
    buckets: /** @type {Bucket[]} */ ([]),
    queues: /** @type {Snapshot['queues']} */ ({ primary_ready: null }),
  };

  /** @param {Snapshot | Delta} frame */
  function apply(frame) {
    const { at, connections, totals, rates, queues } = { ...state, ...frame };
    Object.assign(state, { at, connections, totals, rates, queues });
    if (frame.type === 'snapshot') {
      const { bucket_seconds: bucketSeconds, buckets } = frame.history;
      Object.assign(state, { known: true, maxAttempts: frame.max_attempts, bucketSeconds, buckets });
    } else if (frame.buckets) state.buckets = [...state.buckets, ...frame.buckets].slice(-BARS);
  }
  return { state, apply };
}

/** Sums the totals across all sources. @param {Totals} totals */
export function sumOf({ sources }) {
  const sum = { stored: 0, dead: 0, discarded: 0, waiting: 0 };
  for (const source of sources)
    for (const part of /** @type {const} */ (['stored', 'dead', 'discarded', 'waiting'])) sum[part] += source[part];
  return sum;
}

/**
 * Explains why there are no attempts to show. The feed only sees attempts made after the web process connected to the broker, so it
 * may have missed the entire initial copy of a small table.
 * @param {Pick<LivePage, 'text' | 'formats'> & { state: Pick<FeedState, 'at' | 'connections' | 'bucketSeconds'> }} page
 */
export function whyQuiet({ text: { text }, formats, state }) {
  const { state: connection, since } = state.connections.broker;
  if (connection !== 'up') return text('quiet.away');
  const isNew = Date.parse(state.at) - Date.parse(since) < BARS * state.bucketSeconds * 1000;
  return isNew ? text('quiet.since', { time: formats.time(since) }) : text('quiet.lately');
}
