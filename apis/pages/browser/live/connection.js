import { byId, draw } from '../view/html.js';
import { reconnectDelay } from '../view/poll.js';
import { recall } from '../view/remembered.js';
import { ask, DESK_TOKEN } from '../view/request.js';
import { isPrivate } from '../view/session.js';
import { sumOf } from './state.js';

/** @import { LivePage, ServerFrame, Totals } from './state.js' */

/** Milliseconds of silence after which the connection counts as lost. The feed sends at least every 5 seconds. */
const SILENCE = 15_000;
/** A connection is considered stable after this many milliseconds. */
const STABLE_AFTER = 5_000;
const POLL_MILLISECONDS = 1_000;
const NOTICE_MILLISECONDS = 15_000;

/** The close code for a token that is no longer valid. */
const LOGIN_ENDED = 4401;

/** @typedef {'connecting' | 'waiting' | 'live'} ConnectionState */

/**
 * Connects to the feed, and reconnects with backoff to resume after the last frame. If a WebSocket delivers no frame, it polls instead.
 * @param {(frame: ServerFrame) => void} onFrame
 * @param {(state: ConnectionState, triedAt?: number) => void} onState `triedAt` is the time of the next try, in epoch milliseconds
 * @param {() => string} [tokenOf] the token for the next connection, or an empty string
 */
export function createConnection(onFrame, onState, tokenOf = () => '') {
  /** @type {WebSocket | undefined} */
  let socket;
  /** @type {{ copy_id: string, seq: number } | undefined} */
  let place;
  /** @type {AbortController | undefined} */
  let polling;
  let failures = 0;
  /** When the connection went live, in epoch milliseconds. */
  let liveSince = 0;
  /** The timer for the next frame, poll or reconnect. @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;

  function connect() {
    if (socket || polling) return;
    clearTimeout(timer);
    const token = tokenOf();
    // Browsers cannot set WebSocket headers, so pass the token as a subprotocol.
    const protocols = token ? ['feed', `bearer.${token}`] : [];
    const opened = new WebSocket(new URL('ws', location.href).href.replace(/^http/, 'ws'), protocols);
    socket = opened;
    onState('connecting');
    let hasDelivered = false;
    timer = setTimeout(poll, SILENCE);
    opened.addEventListener('open', () => opened.send(JSON.stringify({ type: 'hello', resume: place })));
    opened.addEventListener('message', (event) => {
      if (socket !== opened) return;
      const read = /** @type {unknown} */ (JSON.parse(String(event.data)));
      const frame = /** @type {ServerFrame} */ (read);
      hasDelivered = Boolean(frame.copy_id);
      if (hasDelivered) receive(frame);
      else poll();
    });
    opened.addEventListener('close', (event) => {
      if (socket !== opened) return;
      if (!hasDelivered) poll();
      else if (tokenOf() === token || event.code !== LOGIN_ENDED) lose();
      else {
        // The server rejected the old token, but we already have a new one, so reconnect immediately.
        stop();
        connect();
      }
    });
  }

  function poll() {
    stop();
    polling = new AbortController();
    const { signal } = polling;
    const query = { copy_id: place?.copy_id, seq: place?.seq.toString() };
    ask('/ws/frames', query, AbortSignal.any([signal, AbortSignal.timeout(SILENCE)]))
      .then((answer) => {
        for (const frame of /** @type {ServerFrame[]} */ (answer)) if (!signal.aborted) receive(frame);
        if (signal.aborted) return;
        failures = 0;
        clearTimeout(timer);
        timer = setTimeout(poll, POLL_MILLISECONDS);
      })
      .catch(() => signal.aborted || lose());
  }

  /** @param {ServerFrame} frame */
  function receive(frame) {
    const isNext = place?.copy_id === frame.copy_id && frame.seq === place.seq + 1;
    if (frame.type === 'delta' && !isNext) {
      // Frames are missing, so start over with a snapshot.
      place = undefined;
      lose();
      return;
    }
    place = { copy_id: frame.copy_id, seq: frame.seq };
    clearTimeout(timer);
    timer = setTimeout(lose, SILENCE);
    if (frame.type !== 'delta') {
      liveSince = Date.now();
      onState('live');
      // Reset the backoff only once the connection is stable. An early drop still counts as a failure.
    } else if (Date.now() - liveSince > STABLE_AFTER) failures = 0;
    onFrame(frame);
  }

  /** Does not wait for the close handshake. */
  function lose() {
    stop();
    const delay = reconnectDelay(failures, Math.random());
    failures += 1;
    timer = setTimeout(connect, delay);
    onState('waiting', Date.now() + delay);
  }

  /** Closes the connection and stops reconnecting until `connect` is called. */
  function stop() {
    clearTimeout(timer);
    const closed = socket;
    socket = undefined;
    closed?.close();
    polling?.abort();
    polling = undefined;
  }

  return { connect, stop };
}

/** Shows the state of the connection and, after a reconnect, what happened in the meantime. @param {LivePage} page @param {(frame: ServerFrame) => void} onFrame */
export function startConnection({ text: { text, count }, formats, notices, state, drawings, session }, onFrame) {
  const pill = byId('connection');
  const pillText = /** @type {HTMLElement} */ (pill.querySelector('.connection-text'));
  /** @type {ConnectionState} */
  let connection = 'connecting';
  let triedAt = 0;
  const needsLogin = () => isPrivate() && !session.isViewer();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let hiding;
  /**
   * Tracks a disconnect until we have told the user what they missed. `behind` is the number of frames still to be replayed.
   * @type {{ at: number, before: Totals, behind: number, hasGap: boolean } | undefined}
   */
  let loss;

  function show() {
    const isWaiting = connection === 'waiting';
    const seconds = Math.max(1, Math.ceil((triedAt - Date.now()) / 1000));
    pill.dataset.state = connection;
    pill.hidden = needsLogin();
    draw(pillText, text(`connection.${isWaiting && !navigator.onLine ? 'offline' : connection}`, { seconds }));
    if (triedAt === 0) notices.hide('connection');
    else {
      const lost = text('connection.lost', { time: formats.time(state.at) });
      notices.show('connection', {
        tone: 'bad',
        text: state.known ? lost : text('connection.unreachable'),
        countdown: text(isWaiting ? 'connection.lost.again' : 'connection.lost.now', { seconds }),
        action: { text: text('connection.try'), run: connect },
      });
    }
    for (const name of /** @type {const} */ (['endput', 'broker'])) {
      const behind = state.connections[name];
      const said = text(`connection.away.${name}`, { time: formats.time(behind.since) });
      if (behind.state === 'away') notices.show(name, { tone: 'warn', text: said });
      else notices.hide(name);
    }
  }

  /** @param {ConnectionState} next */
  function onState(next, at = 0) {
    connection = next;
    // Resetting `triedAt` would hide the "connection lost" notice, so keep the value while reconnecting.
    if (next !== 'connecting') triedAt = at;
    if (next === 'waiting') {
      // Browsers do not reveal why a handshake failed, so check whether the session has ended.
      if (isPrivate()) void session.look();
      if (state.totals) loss ??= { at: Date.now(), before: state.totals, behind: 0, hasGap: false };
      notices.hide('back');
    }
    show();
  }

  /** @param {ServerFrame} frame */
  function summarize(frame) {
    if (!loss) return;
    if (frame.type === 'delta') loss.behind -= 1;
    else loss.behind = frame.type === 'resumed' ? frame.missed : 0;
    // A later resume does not close the gap before a snapshot.
    loss.hasGap ||= frame.type === 'snapshot';
    // A server that has just started has no totals yet.
    if (loss.behind > 0 || !state.totals) return;
    const [before, after] = [sumOf(loss.before), sumOf(state.totals)];
    const missed = /** @type {const} */ (['stored', 'dead']).flatMap((what) => {
      const n = after[what] - before[what];
      return n > 0 ? [count(`missed.${what}`, n)] : [];
    });
    const how = loss.hasGap ? 'gap' : missed.length === 0 ? 'nothing' : 'caught';
    const what = missed.join(', ') || text('missed.nothing');
    const said = text(`connection.back.${how}`, { time: formats.duration(Date.now() - loss.at), what });
    notices.show('back', { tone: 'info', text: said, canDismiss: true });
    clearTimeout(hiding);
    hiding = setTimeout(() => notices.hide('back'), NOTICE_MILLISECONDS);
    loss = undefined;
  }

  const { stop, ...feed } = createConnection(
    (frame) => {
      onFrame(frame);
      summarize(frame);
    },
    onState,
    () => (isPrivate() && recall(DESK_TOKEN)) || '',
  );
  function connect() {
    if (!needsLogin()) feed.connect();
  }
  session.onChange(() => {
    if (!isPrivate()) return;
    stop();
    triedAt = 0;
    connect();
  });
  drawings.add(show);
  connect();
  window.addEventListener('online', connect);
  document.addEventListener('visibilitychange', () => {
    if (!document.hidden) connect();
  });
  // A page in the back/forward cache must not keep its connection open.
  window.addEventListener('pagehide', stop);
  window.addEventListener('pageshow', connect);
}
