// What notifications report. These shapes are stored in the destination, so they contain no text from messages. Webhooks show their fields.

/** A dead letter's cause, with the number of its letters. */
export interface DeadLetters {
  type: 'dead_letters';
  /** Null for the sum of all causes that are not tracked individually. */
  cause_key: string | null;
  causes: number;
  reason: string | null;
  count: number;
  /** Largest first. */
  by_kind: { kind: string; count: number }[];
}

export type Trouble = {
  /** Identifies the trouble from its beginning to its end. */
  key: string;
  /** The kinds that it concerns. If they are not known, the list is empty, and every channel is notified. */
  kinds: string[];
} & (
  | DeadLetters
  | { type: 'lane_held'; lane: string }
  | { type: 'groups_blocked'; lane: string; groups: number; messages: number }
  | { type: 'table_stopped'; source: string; table: string; problem: string }
  | { type: 'column_waiting'; source: string; table: string; column: string }
  /** `columns` is empty if the table itself is new. */
  | { type: 'schema_added'; source: string; table: string; columns: string[]; since: string }
  | { type: 'source_unavailable'; source: string }
  | { type: 'differences'; source: string; table: string; missing: number; different: number; surplus: number }
);

/** The state of a trouble that was not found. `unwatched` means that its subject has left the config. */
export type Absence = 'over' | 'unknown' | 'unwatched';

/** Reports that troubles of one type exist, or that they are over. */
export interface Notification {
  type: Trouble['type'];
  status: 'open' | 'over';
  /** The largest ones. `new` counts the dead letters that were not reported before. */
  troubles: (Trouble & { new?: number })[];
  /** The number of troubles that are not listed. */
  more: number;
  /** The new dead letters of all causes, including those that are not listed. */
  letters: number;
}
