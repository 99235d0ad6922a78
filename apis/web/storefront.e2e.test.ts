import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { privatePostgres } from '../../test/harness/private-services.ts';
import { call, createSharedSystem } from '../../test/harness/system.ts';
import { ErrorAnswer } from '../http/errors.ts';
import { LetterDetails } from './dead-letters/letter.ts';
import { openFeed } from './feed/client.fixture.ts';
import { OrderDetails } from '../../plugins/orders/web/fields.ts';
import { Totals } from './schemas.ts';
import { get, startAlone, storeOrders, sumOf } from './storefront.fixture.ts';

test('the totals match the destination and every attempt is shown, even after the storefront was killed', async () => {
  const system = await createSharedSystem({ sources: 1 });
  onTestFinished(() => system.stop());
  const [source, , storefront] = await Promise.all([
    system.embedSource(0),
    system.embedConsumer(),
    system.startStorefront(),
  ]);
  const another = await system.embedStorefront();
  const [page, other] = await Promise.all([openFeed(storefront), openFeed(another)]);
  for (const one of [page, other])
    await one.until(() => one.connections()?.broker.state === 'up' && one.connections()?.endput.state === 'up');
  await call(source, 'POST', '/v0/insert-data', { positive_inserts: 40, negative_inserts: 12 });
  await call(source, 'POST', '/v0/process/run?wait=true');
  await page.until(() => sumOf(page.totals()).stored > 0);
  await storefront.kill();
  const restarted = await system.embedStorefront();
  await eventually(async () => expect(await system.books(0)).toMatchObject({ stored: 40, dead: 12, waiting: 0 }));

  const again = await openFeed(restarted, {
    type: 'hello',
    resume: { copy_id: page.frames[0]?.copy_id, seq: page.last()?.seq },
  });
  for (const one of [again, other]) {
    await eventually(() => expect(sumOf(one.totals())).toEqual({ stored: 40, dead: 12, waiting: 0 }));
  }
  expect(again.frames[0]).toMatchObject({ type: 'snapshot', because: 'other_copy' });
  const totals = await get(restarted, '/v0/totals', Totals);
  expect({ ...totals.body, as_of: '' }).toEqual({ ...again.totals(), as_of: '' });
  const [money] = await system.endput<{ revenue: string }>('select sum(price)::text as revenue from orders');
  expect(totals.body.sources[0]).toHaveProperty('revenue', money?.revenue);
  expect(totals.body.dead_by_reason).toEqual([{ reason: 'attempts_exhausted', count: 12 }]);

  // The feed has shown attempts of every outcome.
  const seen = await eventually(() => {
    const shown = other.frames.flatMap((frame) => (frame.type === 'delta' ? (frame.attempts?.list ?? []) : []));
    expect(new Set(shown.map(({ outcome }) => outcome))).toEqual(new Set(['succeeded', 'retrying', 'dead']));
    return shown;
  });
  const dead = seen.find(({ outcome }) => outcome === 'dead');
  expect(dead).toMatchObject({ attempt: 5, reason: 'attempts_exhausted', source: system.systemName(0) });
  const deltas = other.frames.filter(({ type }) => type === 'delta').map(({ seq }) => seq);
  expect(deltas).toEqual(deltas.map((_, index) => (deltas[0] ?? 0) + index));

  const id = dead?.message_id ?? '';
  const attempts = [...[1, 2, 3, 4].map((attempt) => [attempt, 'retrying']), [5, 'dead']];
  await eventually(async () => {
    const { body } = await get(restarted, `/v0/messages/${id}`, OrderDetails);
    expect(body).toMatchObject({ state: 'dead', reason: 'attempts_exhausted', history: 'complete' });
    expect(body.timeline.map(({ attempt, outcome }) => [attempt, outcome])).toEqual(attempts);
    expect(new Set(body.timeline.map(({ record }) => record))).toEqual(new Set(['recorded']));
  });
  const { body: letter } = await get(restarted, `/v0/dead-letters/${id}`, LetterDetails);
  expect(letter).toMatchObject({ state: 'dead', type: 'order', title: dead?.title, history: [], log: 'complete' });
  expect(letter.timeline.map(({ attempt, outcome }) => [attempt, outcome])).toEqual(attempts);
  expect(JSON.parse(letter.body?.text ?? '')).toMatchObject({ message_id: id, order: { product: letter.title } });

  // The same process can replay the missed frames.
  const place = other.frames.at(-3);
  const resumed = await openFeed(another, { type: 'hello', resume: { copy_id: place?.copy_id, seq: place?.seq } });
  await resumed.until((frames) => frames.length >= 3);
  expect(resumed.frames[0]).toMatchObject({ type: 'resumed', seq: place?.seq });
  expect(resumed.frames.slice(1, 3).map(({ seq }) => seq)).toEqual([1, 2].map((more) => (place?.seq ?? 0) + more));
  for (const client of [page, other, again, resumed]) client.close();
});

test('the page is served during an outage of the destination, which the feed reports until it is over', async () => {
  const server = await privatePostgres(['endput']);
  onTestFinished(() => server.remove());
  const url = server.url('endput');
  const { storefront } = await startAlone({}, url);
  const page = await openFeed(storefront);
  await storeOrders(url, 'Tea', 5);
  await eventually(() => expect(sumOf(page.totals()).stored).toBe(5));
  await server.kill();
  await page.until(() => page.connections()?.endput.state === 'away');
  expect(sumOf(page.totals()).stored).toBe(5);
  const answer = await get(storefront, '/v0/totals', ErrorAnswer);
  expect(answer).toMatchObject({ status: 503, body: { code: 'ENDPUT_UNAVAILABLE' } });
  expect((await fetch(`${storefront.url}/`)).status).toBe(200);
  expect((await fetch(`${storefront.url}/health/ready`)).status).toBe(200);
  await server.start();
  await storeOrders(url, 'Coffee', 2);
  await eventually(() => expect(sumOf(page.totals()).stored).toBe(7));
  await page.until(() => page.connections()?.endput.state === 'up');
  page.close();
});
