/** The labels of the rows in the result. The two for moving letters each have a row for the rate, and one for the CPU time. */
export const LABELS = {
  reading: "reading another program's dead letters",
  redrive: 'sending dead letters back',
  small: 'a letter of 250 bytes with one retry, bytes in PostgreSQL',
  large: '40 letters of 15 MiB with one retry, times their size in PostgreSQL',
  memory: "those letters, the consumer's peak memory, MB",
};
