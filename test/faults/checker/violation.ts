/** No further work of the system can correct these violations. */
const FINAL = {
  effect_doubled: 'the message took effect more than once',
  effect_forbidden: 'the message took effect although it is dead, discarded, canceled or blocked',
  effect_of_nothing: 'nobody has sent the message',
  follow_up_of_nothing: 'the attempt that sent the follow-up was not committed',
  out_of_order: 'the message took effect before an earlier one of its group was done',
  too_early: 'the message started before its time',
  pause_ignored: 'the message started while its lane was paused',
  change_ignored: 'the job started after it was canceled, erased or replaced',
  wrong_attempt: 'the message took more or fewer attempts than its failures call for',
  wrong_content: 'the effect differs from what was sent',
  concurrency: 'too many handlers ran at the same time',
  rate: 'too many handlers started',
  deleted_early: 'the message was deleted before its retention had ended',
  not_hidden: 'a hidden field was shown',
  wrongly_replaced: 'the message was replaced although it had started, or was the last of its key',
  not_unique: 'the message ran although another one with its unique key had not ended at its commit',
  dropped_for_nothing: 'the message was dropped, and no live one of its unique key stood for it',
  priority_ignored: 'the message started before others that were ahead of it',
  wrong_cleanup: 'the writes or the error of storeDead do not match the deaths of the message',
  wrong_outcome: 'the view or `outcome` differs from what has happened',
  continued_early: 'the parent continued before its wait had ended',
  continued_twice: 'the parent continued more than once',
  child_repeated: 'an awaited message ran again after it had finished',
  wrong_wait_result: 'the result of a wait differs from what has happened',
  step_repeated: 'a step ran again although its result was saved',
  step_skipped: 'the message went on without one of its steps',
  time_doubled: 'the schedule has created several messages for one time',
  row_reverted: 'an older version of the row was stored after a newer one',
} as const;

/** These are normal while the system works, and have to be gone when it has drained. */
const UNTIL_DRAINED = {
  effect_missing: 'the message has no effect, and nothing is ahead of it',
  stuck: 'the message has no effect, and neither has an earlier one of its group',
  never_continued: 'the parent has not continued',
  wait_left: 'a table of waits is not empty',
  wrong_state: 'the message is not in its planned state',
  title_missing: 'the desk cannot find the message by its title',
  not_erased: 'the content of an erased message is still stored',
  not_masked: 'a kept result shows a field that a later version hides',
  not_deleted: 'retention has deleted nothing',
  not_replaced: 'debouncing or uniqueness has replaced nothing',
  wrong_count: 'the destination counts more or fewer messages than were sent',
  row_differs: 'the row differs from its source',
  stores_differ: 'the destination, the queues, the attempt log and the balance disagree',
} as const;

export const VIOLATIONS = { ...FINAL, ...UNTIL_DRAINED };

export interface Violation {
  kind: keyof typeof VIOLATIONS;
  /** The name of a message, a row, a kind, a lane or a group. */
  about: string;
  detail: string;
}

export const isFinal = ({ kind }: Violation): boolean => kind in FINAL;
