import Type, { type Static } from 'typebox';
import { nullable } from '../../runtime/nullable.ts';

export const SnapshotProgress = Type.Object({
  rows: Type.Integer({ description: 'Rows that have been published so far.' }),
  rate: Type.Integer({ description: 'Rows per second.' }),
  seconds_left: nullable(Type.Integer(), 'Null if it is not known yet.'),
});

/** Publishing progress for one source table. */
export const TableState = Type.Object({
  table: Type.String(),
  kind: Type.String({ description: 'The kind of its messages.' }),
  rows: Type.Integer({ description: 'An estimate until all rows have been published once.' }),
  unpublished: Type.Integer({
    description: 'New rows that were not published yet, minus deleted ones whose deletion was not published yet.',
  }),
  changed: Type.Integer({ description: 'Published rows that have changed since, and wait to be published again.' }),
  lag_seconds: Type.Optional(
    Type.Integer({
      description:
        'How long the oldest unpublished change has been waiting. Missing if none is known to wait, or if the source only publishes on request.',
    }),
  ),
  last_walk: nullable(
    Type.Integer(),
    'The version at which the last complete snapshot of the table began. Null if there was none.',
  ),
  walk: nullable(
    SnapshotProgress,
    'Progress of the snapshot, which publishes all rows. Null if only changes are published.',
  ),
});
export type TableState = Static<typeof TableState>;

/** How long a table or a column counts as new, in milliseconds. */
export const REPORTED_FOR = 7 * 24 * 3_600_000;

/** A table or column added by a migration. */
export const Addition = Type.Object({
  table: Type.String(),
  column: nullable(Type.String(), 'Null if the whole table is new.'),
  since: nullable(
    Type.String(),
    'When the source found it. Null for a waiting column that came with its table, or before the first start.',
  ),
  waits: nullable(
    Type.String(),
    'Why the column is not published, and how to decide. Null unless it waits for a decision.',
  ),
});
export type Addition = Static<typeof Addition>;
