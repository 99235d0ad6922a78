/** The labels of the rows in the result. `reading` and `redrive` each have a row for the rate, the CPU time, and the ratio to the loop. */
export const LABELS = {
  reading: "reading another program's dead letters",
  redrive: 'sending dead letters back',
  writes: 'row writes for a redrive with its watch',
  dead: 'a dead letter of 234 bytes, bytes in PostgreSQL',
  filter: '`redrive --where … --dry-run`, ms',
  search: '`list --search WORD`, ms',
  peak: "the desk's peak memory, MB",
  small: 'a letter of 250 bytes with one retry, bytes in PostgreSQL',
  large: '40 letters of 15 MiB with one retry, times their size in PostgreSQL',
  memory: "those letters, the consumer's peak memory, MB",
};
