// Counts the letters of the current filter in each state. The totals don't know which letters of other programs are retrying.
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { EVERY } from './components.js';
import { changeFilter } from './filter.js';

/** @import { Desk } from './components.js' */
/** @import { FilterForm, LetterCounts } from './filter.js' */

/** `onChange` is called when the number of retrying letters has changed. @param {Desk} page @param {FilterForm} filter @param {() => void} onChange */
export function createCounts(page, filter, onChange) {
  /** @type {LetterCounts | undefined} */
  let counts;
  let took = 0;
  const poll = createPoll(page, {
    async read(signal) {
      const began = performance.now();
      const query = changeFilter(filter.current(), { state: undefined, message_id: undefined });
      const answer = /** @type {LetterCounts} */ (await ask('/v0/dead-letters/counts', query, signal));
      took = performance.now() - began;
      return answer;
    },
    // A search in many letters is slow, so it may take only a small part of the server's time.
    every: () => Math.max(EVERY, 20 * took),
    onAnswer(answer) {
      if (counts && counts.retrying !== answer.retrying) onChange();
      filter.onCounts((counts = answer));
    },
  });
  return {
    load() {
      filter.onCounts((counts = undefined));
      if (document.body.dataset.queues !== undefined) poll.now();
    },
  };
}
