// What each sort of database role needs from our objects. The command `grants`, `doctor` and the errors of the client functions all read this.

export interface Needs {
  /** The privileges on each table or view, by its name without the schema. */
  tables: Readonly<Record<string, readonly string[]>>;
  functions: readonly string[];
}

/** The roles of other programs in the destination. They need so little because these functions and the view run as their owner. */
export const CLIENTS = {
  sender: {
    tables: { sends: ['insert'] },
    functions: ['send_in', 'cancel_in', 'send_job', 'ids_of_key', 'change_schedule', 'find_schedules', 'storable'],
  },
  reader: {
    tables: { jobs: ['select'] },
    functions: ['count_jobs', 'find_jobs', 'is_uncommitted', 'phase_of', 'storable', 'stored_id', 'with_outcomes'],
  },
  autoscaler: { tables: {}, functions: ['runnable_messages'] },
} satisfies Record<string, Needs>;

/** A reader needs these only for `withData` and `findSchedules`. The tables contain hidden fields, so access to the view alone must not reveal them. */
export const DATA_READER: Needs = {
  tables: { message_bodies: ['select'], kept_data: ['select'] },
  functions: ['find_schedules'],
};

/** A sender in an attached database. */
export const OUTBOX_SENDER: Needs = { tables: {}, functions: ['send', 'cancel', 'complete_entry'] };

/** An SQL condition that is true if the user may not call one of these functions. It ignores missing ones, and needs `usage` on the schema. */
export const lacksExecute = (functions: readonly string[]): string =>
  `((${functions.map((name) => `has_function_privilege(to_regproc('ingestion.${name}')::oid, 'execute')`).join(' and ')}) is false)`;

export const grantsAdvice = (purpose: keyof typeof CLIENTS): string =>
  `This prints the statements: order-ingestion grants ${purpose} ROLE --database URL`;
