import { html, nothing } from 'lit-html';
import { onDemand } from './dialog.js';
import { button, byId, draw, foreignText, icon } from './html.js';
import { recall, remember, storageKey } from './remembered.js';
import { ask, DESK_TOKEN, needsLogin, post, whyNotChanged } from './request.js';

/** @import { Page } from './page.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/access/routes.ts').Session>} Session */
/** @typedef {ReturnType<typeof createSession>} PageSession */
/** A page with a login. @typedef {ReturnType<typeof withSession<Page>>} SessionPage */
/** @typedef {'in' | 'out' | 'ended'} Change */

/** Flags set by the server. `isPrivate`: reading requires a login. `hasOutsideLogin`: a proxy or host application handles logins. */
export const isPrivate = () => document.body.dataset.reading === 'private';
const hasOutsideLogin = () => document.body.dataset.login !== undefined;
const hasLoginLink = () => document.body.dataset.login === 'link';

/** The key in the local storage for the address that has asked for a login. The login link leads back to it. */
const WANTED = 'wanted-page';
/** A logout changes this key, so that the other tabs can tell it from an expired session, whose input they keep. */
const LOGGED_OUT = 'logged-out';

/**
 * Moves the token of a login link from the address bar to the local storage, and loads the page that was wanted. Returns true if it
 * has taken a token, and this page stays.
 */
function takeLoginLink() {
  const token = hasLoginLink() && /^#token=([\w-]+)$/.exec(location.hash)?.[1];
  if (!token) return false;
  const wanted = recall(WANTED);
  remember(WANTED, '');
  remember(DESK_TOKEN, token);
  history.replaceState(null, '', wanted || location.pathname + location.search);
  if (wanted) location.reload();
  return !wanted;
}

/** @param {Session | undefined} session */
const isOfLink = (session) => hasLoginLink() && session?.via === 'host';
/** @param {Session | undefined} session */
const teamsOf = (session) => JSON.stringify([session?.teams, session?.global_role]);

/** The minimum time between renewals, in milliseconds. Without it, a session near its maximum age would be renewed in a tight loop. */
const LEAST_PAUSE = 10_000;

/** True if the session is over halfway to expiry and the user has been active. @param {Record<'madeAt' | 'endsAt' | 'usedAt' | 'now', number>} times milliseconds */
export const isTimeToRenew = ({ madeAt, endsAt, usedAt, now }) =>
  now < endsAt && usedAt > madeAt && now - madeAt > Math.max(LEAST_PAUSE, (endsAt - madeAt) / 2);

/**
 * Tracks who is logged in. Only the API knows whether a token is still valid, because the browser's clock may be wrong.
 * @param {Page} page @param {() => void} onAnonymous called when a session check finds that nobody is logged in
 */
function createSession({ clock, everySecond }, onAnonymous) {
  /** @type {Session | undefined} */
  let current;
  let madeAt = 0;
  let usedAt = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let lookingAgain;
  /** True if the host application handles logins, or if the last user came through single sign-on. */
  let isFromOutside = document.body.dataset.login === 'host';
  /** @type {Set<(how: Change) => void>} */
  const listeners = new Set();

  /** @param {Session | undefined} next @param {Change} how */
  function set(next, how) {
    const isOther = next?.name !== current?.name || next?.role !== current?.role || teamsOf(next) !== teamsOf(current);
    current = next;
    if (next) isFromOutside = next.via === 'sso' || (next.via === 'host' && !isOfLink(next));
    if (next && recall(WANTED)) remember(WANTED, '');
    madeAt = performance.now();
    // Clear the saved token on logout, and replace it after a login or renewal. `GET /v0/session` returns no token, so keep the old one.
    if (!next || next.token) remember(DESK_TOKEN, next?.token ?? '');
    if (isOther) for (const listener of listeners) listener(how);
  }

  /** Updates the session from an API response. Resolves with false if the API is unavailable. @param {Promise<unknown>} answer */
  async function take(answer) {
    try {
      set(/** @type {Session} */ (await answer), 'in');
    } catch (error) {
      if (!needsLogin(error)) return false;
      set(undefined, 'ended');
    }
    return true;
  }

  /** Fetches the current session. Skips the request if there is no token and no external login. */
  async function look() {
    if (!recall(DESK_TOKEN) && !hasOutsideLogin()) set(undefined, 'ended');
    else if (!(await take(ask('/v0/session', {}, AbortSignal.timeout(30_000))))) {
      clearTimeout(lookingAgain);
      lookingAgain = setTimeout(() => void look(), 5_000);
      return;
    }
    if (!current) onAnonymous();
  }

  for (const sign of ['pointerdown', 'keydown'])
    document.addEventListener(sign, () => (usedAt = performance.now()), { passive: true, capture: true });
  takeLoginLink();
  // Pasting the link into an open tab does not load the page again.
  window.addEventListener('hashchange', () => {
    if (takeLoginLink()) location.reload();
  });
  // Another tab logged in or out.
  window.addEventListener('storage', ({ key }) => {
    // Reloading clears what only that user could see.
    if (key === storageKey(LOGGED_OUT) && (isPrivate() || (current && current.role !== 'customer'))) location.reload();
    if (key !== storageKey(DESK_TOKEN)) return;
    void look().then(
      () => current && /** @type {HTMLDialogElement | null} */ (document.getElementById('login-dialog'))?.close(),
    );
  });
  everySecond(() => {
    // The local clock may be wrong, so do not check for expiry until we know the server's time.
    if (!current?.expires_at || !clock.isKnown()) return;
    const now = performance.now();
    const endsAt = now + Date.parse(current.expires_at) - clock.now();
    if (now >= endsAt) set(undefined, 'ended');
    else if (isTimeToRenew({ madeAt, endsAt, usedAt, now })) {
      // Reset the timestamp before the request, so that a failed renewal is not retried every second.
      madeAt = now;
      void take(post('/v0/session/renew'));
    }
  });

  return {
    look,
    current: () => current,
    isFromOutside: () => isFromOutside,
    isViewer: () => current?.role === 'viewer' || current?.role === 'operator',
    /** For a member of teams, this is true if they are an operator in any of them. */
    isOperator: () => current?.role === 'operator',
    /** Whether the user can change a queue that these teams own. @param {readonly string[]} [owners] */
    isOperatorOf: (owners = []) =>
      (current?.teams ? current.global_role : current?.role) === 'operator' ||
      current?.teams?.some(({ team, role }) => role === 'operator' && owners.includes(team)) === true,
    /** Whether the user only sees the queues of some teams. */
    isMember: () => current?.teams !== undefined && current.global_role === undefined,
    /** @param {Session} session */
    begin: (session) => set(session, 'in'),
    /** Call this when the API responds that a login is required. */
    forget: () => set(undefined, 'ended'),
    /** Logs out. If the API is unavailable, rejects and leaves the session active. */
    end: async () => {
      // The token of a link stays valid, and this browser only forgets it.
      const ending = isOfLink(current) ? Promise.resolve() : post('/v0/logout');
      await ending.catch((/** @type {unknown} */ error) => {
        // The session has ended already, or was never stored and ends by itself. Drop its token anyway.
        if (!needsLogin(error)) throw error;
      });
      remember(LOGGED_OUT, String(Math.random()));
      set(undefined, 'out');
      // Reload to clear private data from the page.
      if (isPrivate()) location.reload();
    },
    /** @param {(how: Change) => void} listener called when the user changes or logs out */
    onChange: (listener) => void listeners.add(listener),
  };
}

/**
 * Adds login support to a page. `why` is the explanation shown in the login dialog. `canSignUp` lets users create an account.
 * @template {Page} P
 * @param {P} page @param {{ why: string, canSignUp?: boolean }} login
 */
export function withSession(page, login) {
  const { text } = page.text;
  function askIfPrivate() {
    if (!isPrivate()) return;
    if (hasLoginLink()) remember(WANTED, location.pathname + location.search + location.hash);
    if (session.isFromOutside()) page.notices.show('session', { tone: 'info', text: text('login.outside') });
    else void askLogin(text(hasLoginLink() ? 'login.link' : 'login.private'));
  }
  const session = createSession(page, askIfPrivate);
  const guideMembers = onDemand(page, async () => (await import('./members.js')).guideMembers);
  let hasHadMember = false;
  session.onChange((how) => {
    hasHadMember ||= session.isMember();
    if (hasHadMember) void guideMembers(session.isMember());
    if (how === 'ended') askIfPrivate();
    if (how === 'in' && isPrivate() && !session.isViewer())
      page.notices.show('role', { tone: 'info', text: text('login.no-role') });
    else page.notices.hide('role');
  });
  const openLogin = onDemand(page, async () => (await import('./login-dialog.js')).createLogin(page, session, login));

  /** @param {string} [why] @returns {Promise<boolean | undefined>} */
  async function askLogin(why) {
    if (!session.isFromOutside()) return openLogin(why);
    // Reloading triggers the proxy's or host application's own login.
    location.reload();
    return false;
  }

  /** @template Answer @param {() => Promise<Answer>} send @returns {Promise<Answer>} */
  async function withLogin(send) {
    try {
      return await send();
    } catch (error) {
      // A request rejected with 401 had no effect, so it is safe to retry after login.
      if (!needsLogin(error)) throw error;
      session.forget();
      if (!(await askLogin(text('login.again')))) throw error;
      return withLogin(send);
    }
  }

  return {
    ...page,
    session,
    /** Opens the login dialog. Resolves with true if the user logged in. */
    askLogin,
    withLogin,
    /**
     * Runs an action, and shows an error notice if it fails. The notice replaces any earlier one with the same subject.
     * @param {string} subject @param {() => Promise<unknown>} work @param {(why: string) => string} [explain]
     */
    attempt: async (subject, work, explain) => {
      try {
        await work();
        page.notices.hide(subject);
      } catch (error) {
        const said = whyNotChanged(error, page.text, explain);
        page.notices.show(subject, { tone: 'bad', text: said, canDismiss: true });
      }
    },
  };
}

/**
 * Renders the main content and the header's login status on each redraw. Announces logins and logouts to screen readers.
 * @param {SessionPage} page
 * @param {() => unknown} [main]
 */
export function startDrawing({ text: { text, known }, notices, session, announce, askLogin, attempt, drawings }, main) {
  const logIn = { text: text('login.submit'), run: () => void askLogin() };

  session.onChange((how) => {
    notices.hide('session');
    const current = session.current();
    if (current) announce(text('login.is', { name: current.name }));
    else if (how === 'out') announce(text('logout.is'));
    else notices.show('session', { tone: 'info', text: text('login.ended'), action: logIn });
  });

  const logOut = () => attempt('logout', session.end, (why) => text('logout.failed', { why }));

  /** @param {Session} current */
  function name({ name: full, role, via, teams, global_role: global }) {
    const said = via ? full.slice(via.length + 1) : full;
    const nameOf = (/** @type {string} */ one) => known(`role.${one}`, one);
    const ofTeams = teams?.map((one) => text('role.in', { role: nameOf(one.role), team: one.team }));
    const inWords = ofTeams ? [...(global ? [nameOf(global)] : []), ...ofTeams].join(', ') : nameOf(role);
    return html`
      <p class="who-name line small" title="${said}, ${inWords}">
        ${icon('user')}${foreignText(said, 'cut firm')}<span class="quiet cut">${inWords}</span>
      </p>
    `;
  }

  // Login and logout share one button, so that focus is preserved.
  const who = () => {
    const current = session.current();
    if (current?.via && !isOfLink(current)) return name(current);
    return html`
      ${current ? name(current) : nothing}
      ${button(current ? text('logout') : [icon('user'), logIn.text], current ? logOut : logIn.run)}
    `;
  };

  drawings.add(() => {
    draw(byId('who'), who());
    if (main) draw(byId('main'), main());
  });
}
