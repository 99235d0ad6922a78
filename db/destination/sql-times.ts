/** SQL for a time in epoch milliseconds. */
export const milliseconds = (time: string): string => `floor(extract(epoch from ${time}) * 1000)::float8`;
