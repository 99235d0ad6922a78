// A breakpoint stops the whole process, which looks like a hang to our timers, to the servers and to other consumers. One rule covers them
// all: under a debugger, a pause does not count.

/** Importing the module would throw in a build of Node that has no inspector. */
const inspector = process.features.inspector ? process.getBuiltinModule('node:inspector') : undefined;

export const isInspectorOpen = (): boolean => inspector?.url() !== undefined;

/** How often an open inspector is checked for a debugger, in milliseconds. */
const CHECK_INTERVAL = 2_000;

/** The inspector belongs to the process, so this state does, too. */
const state: { setting?: string; checked?: { url: string; at: number; isAttached: boolean } } = {};

/** Applies a `BREAKPOINTS` that may come from the config or from `.env` instead of `process.env`. */
export function useBreakpoints(setting: string | undefined): void {
  if (setting) state.setting = setting;
}

/** Whether a debugger may pause this process. An open inspector is not enough, because error trackers open one in production. */
export function isDebugged(): boolean {
  const url = inspector?.url();
  if (url === undefined) return false;
  const setting = state.setting ?? process.env.BREAKPOINTS;
  if (setting === 'on' || setting === 'off') return setting === 'on';
  if (state.checked?.url !== url || performance.now() - state.checked.at > CHECK_INTERVAL)
    state.checked = { url, isAttached: hasClient(Number(/:(\d+)\/[^/]*$/.exec(url)?.[1])), at: performance.now() };
  return state.checked.isAttached;
}

/** Node does not say whether a debugger is attached, but Linux lists the connections to its port. Other systems have to assume one. */
function hasClient(port: number): boolean {
  if (process.platform !== 'linux') return true;
  // The columns are the row's number, the local and the remote address, and the state, in which 01 means established.
  const established = new RegExp(`^ *\\d+: \\w+:${port.toString(16).padStart(4, '0')} \\S+ 01 `, 'im');
  return ['tcp', 'tcp6'].some((table) => {
    try {
      return established.test(process.getBuiltinModule('node:fs').readFileSync(`/proc/net/${table}`, 'latin1'));
    } catch {
      return false;
    }
  });
}

export const DEBUGGER_WARNING =
  'a debugger can pause this process, so time at a breakpoint does not count toward timeouts, and hung connections are not detected. In production, set BREAKPOINTS=off';

/** The most that one pause takes from a deadline, in milliseconds. */
const TICK = 100;

/** Like `setTimeout`, but leaves out the time at breakpoints. Cancel it with `clearTimeout`. */
export function setDeadline(onExpiry: () => void, milliseconds: number): NodeJS.Timeout {
  if (!isDebugged()) return setTimeout(onExpiry, milliseconds);
  // An interval does not make up for the ticks that it has missed.
  let ticks = Math.max(10, Math.ceil(milliseconds / TICK));
  const timer = setInterval(
    () => {
      if ((ticks -= 1) > 0) return;
      clearInterval(timer);
      onExpiry();
    },
    Math.ceil(milliseconds / ticks),
  );
  return timer;
}

/** Like `AbortSignal.timeout`, but leaves out the time at breakpoints. */
export function deadlineSignal(milliseconds: number): AbortSignal {
  if (!isDebugged()) return AbortSignal.timeout(milliseconds);
  const late = new AbortController();
  setDeadline(() => late.abort(new DOMException('The operation timed out', 'TimeoutError')), milliseconds).unref();
  return late.signal;
}

/** Returns a function that tells a polling loop how many milliseconds it has left, without the time at breakpoints. */
export function countDown(milliseconds: number): () => number {
  let [left, last] = [milliseconds, performance.now()];
  return () => {
    const now = performance.now();
    left -= Math.min(now - last, isDebugged() ? TICK : Infinity);
    last = now;
    return left;
  };
}
