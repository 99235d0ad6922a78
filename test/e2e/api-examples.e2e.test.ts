import { afterAll, beforeAll, expect, test } from 'vitest';
import { logIn } from '../harness/desk-login.ts';
import type { ApiDocument } from '../harness/documented-requests.ts';
import { createSharedSystem } from '../harness/system.ts';

let system: Awaited<ReturnType<typeof createSharedSystem>>;
beforeAll(async () => {
  system = await createSharedSystem({ sources: 1 });
});
afterAll(() => system.stop());

const ANY_ID = '01a1fe7f-7e03-8887-9a9f-c31986955353';
/** An example cannot know your messages and queues, so these responses do not count against it. */
const NOT_HERE = ['LETTER_UNKNOWN', 'QUEUE_UNKNOWN'];

/** Sends the example of each body in `/docs` to its route. Resolves with the accepted paths, and with what is wrong with the others. */
async function sendExamples(url: string, headers: Record<string, string> = {}) {
  const { paths } = (await (await fetch(`${url}/docs/json`, { headers })).json()) as ApiDocument;
  const accepted: string[] = [];
  const faults: string[] = [];
  // The login uses the account that the sign-up creates.
  for (const path of Object.keys(paths).sort(
    (one, other) => Number(one === '/v0/login') - Number(other === '/v0/login'),
  ))
    for (const [method, { requestBody }] of Object.entries(paths[path] ?? {})) {
      const examples = Object.entries(requestBody?.content ?? {}).filter(([, { example }]) => example !== undefined);
      if (requestBody && examples.length === 0) faults.push(`${path} has no example, so Swagger UI makes one up`);
      for (const [type, { example }] of examples) {
        const answer = await fetch(url + path.replace(/\{\w+\}/g, ANY_ID), {
          method: method.toUpperCase(),
          headers: { ...headers, 'content-type': type },
          body: typeof example === 'string' ? example : JSON.stringify(example),
        });
        const { code = '', message } = (await answer.json()) as { code?: string; message?: string };
        if (answer.ok) accepted.push(path);
        else if (!NOT_HERE.includes(code)) faults.push(`${path} responds with ${answer.status} ${code}: ${message}`);
      }
    }
  return { accepted, faults };
}

test('the storefront accepts each example of its documentation', async () => {
  const storefront = await system.embedStorefront();
  const { token } = await logIn(storefront);
  const { accepted, faults } = await sendExamples(storefront.url, { authorization: `Bearer ${token}` });
  // The storefront reads no other program's queue, so it refuses all rules once it has found them valid.
  expect(faults).toEqual([expect.stringContaining('Only the letters of other programs can be edited by rules')]);
  expect(accepted).toContain('/pedido');
});

test('a source accepts each example of its documentation', async () => {
  const { accepted, faults } = await sendExamples((await system.embedSource(0)).url);
  expect(faults).toEqual([]);
  expect(accepted).toContain('/v0/orders/import');
});
