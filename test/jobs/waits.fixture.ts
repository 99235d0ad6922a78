import { expect } from 'vitest';
import type { MessageDetails } from '../../apis/web/messages/details.ts';
import { defineKind, InvalidMessageError, sendIn, sleepFor, Type, waitFor, type WaitResult } from '../../index.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { eventually } from '../harness/eventually.ts';
import { createStage } from '../schedules/schedules.fixture.ts';

const data = Type.Object({ name: Type.String() });
export const approval = defineKind({ name: 'approval', data, handle: () => undefined });
const line = defineKind({
  ...{ name: 'line', data },
  handle({ name }) {
    if (name === 'bad') throw new InvalidMessageError('no such account');
  },
});

export const sleeper = (name: string, options: object) =>
  defineKind({
    name,
    data: Type.Object({}),
    steps: { rest: () => sleepFor('3d'), finish: () => undefined },
    ...options,
  });

/** Runs a system in which each batch waits for the same two lines and an approval. One of the lines dies. */
export async function startWaits(...others: AnyKind[]) {
  const continued: WaitResult[] = [];
  const batch = defineKind({
    ...{ name: 'batch', data },
    steps: {
      split({ name }, { send }) {
        const lines = ['good', 'bad'].map((key) => send(line, { name: key }, { key }));
        const onDead = name === 'pass' ? 'pass' : 'block';
        return waitFor([...lines, { kind: approval, key: 'invoice-7' }], { timeout: '3d', onDead });
      },
      finish: (_, { results }) => void continued.push(results.split as WaitResult),
    },
  });
  const stage = await createStage();
  const kinds = [batch, line, approval, ...others];
  await stage.consumer(kinds);
  const { url } = await stage.web(kinds);
  const get = async <T>(path: string) => (await (await fetch(`${url}/v0/${path}`)).json()) as T;
  const until = (path: string, expected: object) =>
    eventually(async () => expect(await get(path)).toMatchObject(expected));
  async function sendBatch(name: 'block' | 'pass') {
    const id = await sendIn(stage.pool, batch, { name });
    const wait = name === 'pass' ? { ended: 2, blocking: 0 } : { ended: 1, blocking: 1 };
    await until(`messages/${id}`, { wait, line: { status: 'waiting' }, timeline: [{ record: 'recorded' }] });
    return get<MessageDetails>(`messages/${id}`);
  }
  return { ...stage, url, get, until, sendBatch, continued };
}
