import Type from 'typebox';
import { afterAll, expect, test } from 'vitest';
import { kindsOf } from '../../plugins/preset/adapt.ts';
import { defineKind } from '../../plugins/preset/kind.ts';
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

test('the OpenAPI document of a project without orders has none of their words, except names that have no alternative', async () => {
  const { body } = await app.inject('/docs/json');
  expect(body).toContain('"/v0/messages/{message_id}"');
  const names = [
    // A role, a reason, and the query parameter that sorts dead letters.
    '"customer"',
    'refused_by_endput',
    '"name":"order"',
    // The option of a kind, which has nothing to do with purchases.
    'ordered',
  ];
  expect(wordsIn(names.reduce((rest, name) => rest.replaceAll(name, ''), body))).toEqual([]);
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
