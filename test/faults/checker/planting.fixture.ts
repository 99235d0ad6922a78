import { queryOnce } from '../../harness/databases.ts';
import { drain, withChannel } from '../../harness/vhosts.ts';

/**
 * Backs up tables and disables their triggers, so that a test can change rows in ways that the triggers would prevent or count.
 * Resolves with a function that restores the rows.
 */
export async function keepTables(url: string, tables: readonly string[]): Promise<() => Promise<unknown>> {
  const each = (statement: (table: string) => string) => queryOnce(url, tables.map(statement).join('; '));
  await queryOnce(url, 'create schema if not exists kept');
  await each((table) => `drop table if exists kept."${table}"`);
  await each((table) => `create table kept."${table}" as table ${table}; alter table ${table} disable trigger user`);
  return () => each((table) => `truncate ${table}; insert into ${table} table kept."${table}"`);
}

export interface QueuedLetter {
  messageId: string;
  headers: object;
  content: Buffer;
}

/** Changes or removes one message of `dlq_queue`. Resolves with a function that restores the queue. */
export async function plantInQueue(
  broker: string,
  messageId: string,
  change: (letter: QueuedLetter) => QueuedLetter[],
): Promise<() => Promise<unknown>> {
  const before = (await drain(broker, 'dlq_queue')).map(({ content, properties }): QueuedLetter => ({
    ...{ content, messageId: String(properties.messageId), headers: properties.headers ?? {} },
  }));
  const fill = (letters: readonly QueuedLetter[]) =>
    withChannel(broker, async (channel) => {
      for (const { content, ...properties } of letters) channel.sendToQueue('dlq_queue', content, properties);
      await channel.waitForConfirms();
    });
  await fill(before.flatMap((letter) => (letter.messageId === messageId ? change(letter) : [letter])));
  return async () => {
    await drain(broker, 'dlq_queue');
    await fill(before);
  };
}
