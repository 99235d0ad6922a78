import Type from 'typebox';
import { afterAll, expect, test } from 'vitest';
import { kindsOf } from '../../plugins/preset/adapt.ts';
import { defineKind } from '../../plugins/preset/kind.ts';
import { order } from '../../plugins/orders/kind.ts';
import { webApp } from '../../test/harness/api-documents.ts';
import { LIBRARY_TEXTS } from '../../test/page/all-texts.ts';

const WORDS =
  /\w*(order|product|price|revenue|storefront|endput|shop|customer|pedido|produto|preço|vitrine|loja|cliente)\w*/gi;
const wordsIn = (text: string) => [...new Set(text.match(WORDS))].sort();

const mail = defineKind({
  name: 'mail',
  data: Type.Object({ to: Type.String() }),
  http: { path: '/mails', role: 'anyone', answer: 'Accepted.' },
  handle: () => undefined,
});
const app = await webApp(kindsOf(mail));
afterAll(() => app.close());

test('the OpenAPI document of a project without orders has none of their words, except released names without an alternative', async () => {
  const { body } = await app.inject('/docs/json');
  expect(body).toContain('"/v0/messages/{message_id}"');
  const released = [
    // A role, a reason, and the query parameter that sorts dead letters.
    '"customer"',
    'refused_by_endput',
    '"name":"order"',
    // The option of a kind, which has nothing to do with purchases.
    'ordered',
  ];
  expect(wordsIn(released.reduce((rest, name) => rest.replaceAll(name, ''), body))).toEqual([]);
});

test('its pages have none of their words, in any language', async () => {
  const texts = Object.values(LIBRARY_TEXTS).flat().join('\n');
  // These are about sequence, not about purchases.
  expect(wordsIn(texts.replaceAll(/in this order|ordered groups/g, ''))).toEqual([]);
  for (const path of ['/', '/kind', '/desk']) {
    const { statusCode, body } = await app.inject(path);
    expect([path, statusCode, wordsIn(body)]).toEqual([path, 200, []]);
  }
  expect((await app.inject('/plugins/orders/live/extension.js')).statusCode).toBe(404);
});

test('it still has the released route of a message, which only a project with orders documents', async () => {
  expect(app.hasRoute({ method: 'GET', url: '/v0/orders/:message_id' })).toBe(true);
  const storefront = await webApp(kindsOf(order));
  const document = await storefront.inject('/docs/json');
  await storefront.close();
  expect(document.json()).toMatchObject({ paths: { '/v0/orders/{message_id}': { get: { deprecated: true } } } });
  expect(document.body).not.toContain('x-documented-with');
});
