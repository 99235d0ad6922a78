import { byId, draw, icon } from './html.js';
import { recall, remember } from './remembered.js';

/** @import { Text } from '../text/language.js' */

/**
 * Makes a button cycle through its states on each click. The state is saved in local storage under the given name.
 * @template {string} State
 * @param {HTMLElement} button @param {string} name @param {Record<State, string>} icons by state; the first is the default
 * @param {(state: State) => void} use called immediately and after each click
 */
export function startSwitch(button, name, icons, use) {
  const states = /** @type {[State, ...State[]]} */ (Object.keys(icons));
  let state = states.find((known) => known === recall(name)) ?? states[0];
  function show() {
    draw(button, icon(icons[state]));
    use(state);
  }
  button.addEventListener('click', () => {
    state = states[states.indexOf(state) + 1] ?? states[0];
    remember(name, state);
    show();
  });
  show();
}

/** The theme switch. `before-all.js` applies the saved theme on load. @param {Pick<Text, 'text'>} text */
export function startTheme({ text }) {
  const button = byId('theme-switch');
  startSwitch(button, 'theme', { auto: 'auto', light: 'sun', dark: 'moon' }, (theme) => {
    if (theme === 'auto') delete document.documentElement.dataset.theme;
    else document.documentElement.dataset.theme = theme;
    button.ariaLabel = button.title = text(`theme.${theme}`);
  });
}
