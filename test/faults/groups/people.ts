/** The senders and the operator. They use only public interfaces, and repeat what fails during an outage. */
import pLimit from 'p-limit';
import pg from 'pg';
import { createPublisher } from 'order-ingestion';
import { expect } from 'vitest';
import { logIn } from '../../harness/desk-login.ts';
import { call } from '../../harness/system.ts';
import type { Sent } from '../checker/history.ts';
import { despiteOutage } from '../outage.ts';
import * as kinds from './ingestion.config.ts';
import type { Planned, Series } from './plan.ts';
import { allow } from './reports.ts';

/** The number of series that are sent at the same time. */
const SENDERS = 30;

export function createSenders(urls: { rabbitmq: string; web: string; source: string }) {
  const publisher = createPublisher(urls.rabbitmq, { prefix: '' });
  const source = new pg.Pool({ connectionString: urls.source, max: 3 });
  const inTurn = pLimit(SENDERS);
  const sent: Sent[] = [];

  /** Notes the message for the checker, and returns its options for later. */
  function note({ expected, delay }: Planned): { at?: Date } {
    sent.push(...expected);
    if (delay === undefined) return {};
    expected[0].notBefore = Date.now() + delay;
    return { at: new Date(expected[0].notBefore) };
  }

  const WAYS: Record<Series['way'], (messages: readonly Planned[]) => Promise<void>> = {
    async publisher(messages) {
      for (const message of messages) {
        const [kind, key, when] = [kinds[message.kind], message.job.name, note(message)];
        await despiteOutage(() => publisher.send(kind, message.job, { key, ...when }));
        if (message.expected[0].end === 'canceled')
          expect(await despiteOutage(() => publisher.cancel(kind, { key })), key).toBe('canceled');
      }
    },
    async http(messages) {
      for (const message of messages) {
        const { at } = note(message);
        const url = `${urls.web}/${message.kind}${at ? `?at=${at.toISOString()}` : ''}`;
        const headers = { 'content-type': 'application/json', 'idempotency-key': message.job.name };
        await despiteOutage(async () => {
          const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(message.job) });
          const text = await response.text();
          if (response.status !== 202) throw new Error(`POST ${url}: ${response.status} ${text}`);
        });
      }
    },
    /** A series is one transaction. */
    async outbox(messages) {
      const client = await source.connect();
      try {
        await client.query('begin');
        for (const message of messages) {
          const { at } = note(message);
          const text = at ? 'select ingestion.send($1, $2, at => $3)' : 'select ingestion.send($1, $2)';
          await client.query(text, [message.kind, JSON.stringify(message.job), ...(at ? [at] : [])]);
        }
        await client.query('commit');
      } finally {
        client.release();
      }
    },
  };

  return {
    sent,
    /** Starts to send, and returns a promise for the confirmation of each series. */
    send: (all: readonly Series[]): Promise<void>[] =>
      all.map(({ way, messages }) => inTurn(() => WAYS[way](messages))),
    async close(): Promise<void> {
      inTurn.clearQueue();
      await Promise.all([publisher.close(), source.end()]);
    },
  };
}

/** Returns a function that redrives or discards the current dead letters, as planned. It rejects during an outage. */
export function createOperator(
  web: { url: string },
  reports: string,
  sent: readonly Sent[],
  readDeadLetters: () => Promise<{ id: string; name: string }[]>,
): () => Promise<void> {
  const done = new Set<string>();
  let token = '';
  return async () => {
    token ||= (await logIn(web)).token;
    const letters = (await readDeadLetters()).filter(({ id }) => !done.has(id));
    const messages = new Map(sent.map((message) => [message.name, message]));
    for (const end of ['redriven', 'discarded'] as const) {
      const chosen = letters.filter(({ name }) => messages.get(name)?.end === end);
      if (chosen.length === 0) continue;
      for (const message of chosen.flatMap(({ name }) => messages.get(name) ?? [])) {
        if (end === 'redriven') allow(reports, message.name);
        else message.discardedAt ??= Date.now();
      }
      const selection = { message_ids: chosen.map(({ id }) => id) };
      const [act, request] =
        end === 'redriven' ? ['redrive', { selection }] : ['discard', { selection, reason: 'planned' }];
      const { status, body } = await call(web, 'POST', `/v0/dead-letters/${act}`, request, token);
      if (status !== 202) throw new Error(`${act}: ${status} ${JSON.stringify(body)}`);
      for (const { id } of chosen) done.add(id);
    }
  };
}
