import { byId } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { EVERY, whyStale } from './components.js';

/** Hides the indicator in the header until its next update. A server that asks for a login is neither live nor away. */
function hideConnection() {
  byId('connection').hidden = true;
}

/** Updates the indicator in the header. @param {'connecting' | 'live' | 'waiting'} state @param {string} said */
function showConnection(state, said) {
  const pill = byId('connection');
  pill.hidden = false;
  pill.dataset.state = state;
  for (const place of pill.getElementsByClassName('connection-text')) place.textContent = said;
}

/**
 * The main poll of a page. It drives the indicator in the header, and shows a notice if the server is unavailable or wants a login.
 * @template {{ as_of: string }} Answer
 * @param {import('../view/session.js').SessionPage} page
 * @param {{ read: (signal: AbortSignal) => Promise<Answer>, onAnswer: (answer: Answer, wasAway: boolean) => void,
 *   logIn?: string, isBrokerDown?: () => boolean }} how `logIn` is the notice that asks for a login
 */
export function pollWithNotice(page, { read, onAnswer, logIn = page.text.text('login.private'), isBrokerDown }) {
  const { notices, session } = page;
  const { text } = page.text;
  /** @type {'login' | 'answer' | undefined} */
  let lacks;
  const poll = createPoll(page, {
    read,
    every: () => EVERY,
    onAnswer(answer) {
      page.clock.saw(answer.as_of);
      notices.hide('away');
      onAnswer(answer, lacks !== undefined);
      lacks = undefined;
    },
    onFailure(status) {
      lacks = status === 401 ? 'login' : 'answer';
      if (status === 401) {
        hideConnection();
        if (session.current()) session.forget();
        const action = { text: text('login.submit'), run: () => void page.askLogin() };
        notices.show('away', { tone: 'info', text: logIn, action });
      } else {
        showConnection('waiting', text('desk.stale'));
        const action = { text: text('connection.try'), run: poll.now };
        notices.show('away', { tone: 'bad', text: whyStale(page, poll), action });
      }
    },
  });
  // Another poll may be the one that learns of an outage, so each redraw updates the indicator.
  page.drawings.add(() => {
    if (poll.answeredAt === '' || lacks !== undefined) return;
    if (isBrokerDown?.()) showConnection('waiting', page.text.known('connection.outage', ''));
    else showConnection('live', text('connection.live'));
  });
  // The next response may take a while, and what went wrong before the login no longer applies.
  session.onChange((how) => {
    if (how !== 'in' || lacks === undefined) return;
    notices.hide('away');
    showConnection('connecting', text('connection.connecting'));
  });
  return Object.assign(poll, { needsLogin: () => lacks === 'login' });
}
