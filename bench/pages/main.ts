/** `make bench WHAT=pages`: measures the storefront's pages, feed and API. `--quick` uses small sizes to check that the benchmark works. */
import { parseArgs } from 'node:util';
import { inWords, keepResult, say, type TableResult } from '../figures.ts';
import { describeSurroundings } from '../machine.ts';
import { openSystem, withServices, type OurServer } from '../system.ts';
import { measurePage } from './browser.ts';
import { DEAD_LETTERS, fill, ORDERS, publishAttempts, storeOrdersAtRate } from './data.ts';
import { askAboutLetters, askAboutOrders, measureFeed, redriveGroup } from './storefront.ts';

const { values } = parseArgs({ options: { quick: { type: 'boolean', default: false } } });
const SIZES = values.quick
  ? { orders: 100_000, letters: 20_000, clients: 50, rate: 2_000, stored: 200, times: 3, seconds: 10 }
  : { orders: 1e7, letters: 1e6, clients: 1_000, rate: 20_000, stored: 1_000, times: 20, seconds: 30 };
const PRODUCTS = 99_999;
const CAUSES = 10;
const PASSWORD = 'only for this benchmark';

/** Read before anything starts, so that the load average only includes other programs. */
const surroundings = await describeSurroundings();
async function keep(name: TableResult['name'], of: string, measure: () => Promise<Pick<TableResult, 'head' | 'rows'>>) {
  say(`\n${name}: ${of}`);
  const result = { name, of, surroundings, ...(await measure()) };
  await keepResult(result, { name: `latest-${name}`, isLatest: !values.quick });
}

await withStorefront([ORDERS, SIZES.orders, PRODUCTS], async (storefront, endput) => {
  const of = `${inWords(SIZES.orders)} stored orders for ${inWords(PRODUCTS)} products`;
  await keep('storefront-reading', of, () => askAboutOrders(storefront, endput, PRODUCTS));
});
await withStorefront([DEAD_LETTERS, SIZES.letters, SIZES.letters, CAUSES], async (storefront, endput) => {
  const of = `${inWords(SIZES.letters)} dead letters with ${CAUSES} causes`;
  await keep('desk-reading', of, () => askAboutLetters(storefront, endput));
  const how = 'without a rate limit and without a consumer';
  await keep('desk', `One group out of ${of}, ${how}`, () => redriveGroup(storefront, PASSWORD));
});
await withStorefront([ORDERS, 0, PRODUCTS], async (storefront, endput, rabbitmq) => {
  const { times, seconds, clients, rate, stored } = SIZES;
  const visit = (path: string) => () => measurePage(`${storefront.url}${path}`, { times, seconds });
  await keep('page-at-rest', `${times} page loads in Chromium`, visit('/'));
  await keep('desk-page', `${times} page loads in Chromium`, visit('/desk'));
  const stop = new AbortController();
  const flowing = [publishAttempts(rabbitmq, rate, stop.signal), storeOrdersAtRate(endput, stored, stop.signal)];
  const flow = `${inWords(rate)} attempts/s and ${inWords(stored)} stored orders/s`;
  await keep('feed', `${inWords(clients)} clients that read and 1 that does not, ${flow}, ${seconds * 2} s`, () =>
    measureFeed(storefront, { clients, seconds: seconds * 2 }),
  );
  await keep('page', `${times} page loads in Chromium, while ${flow} flow`, visit('/'));
  stop.abort();
  await Promise.all(flowing);
});
process.exit(0);

/** Runs `work` with a storefront on new servers. Its destination is filled with `rows` first, see `fill`. */
async function withStorefront(
  rows: [statement: string, count: number, ...values: number[]],
  work: (storefront: OurServer, endput: string, rabbitmq: string) => Promise<void>,
): Promise<void> {
  await withServices(async (services) => {
    const { urls, start } = await openSystem(services);
    say('filling the destination database');
    await fill(urls.endput, ...rows);
    const desk = { DESK_READING: 'anyone', DESK_OPERATOR_PASSWORD: PASSWORD };
    const env = { WEB_MAX_CLIENTS: String(SIZES.clients + 50), ...desk };
    await work(await start({ name: 'storefront', main: 'web', env }), urls.endput, urls.rabbitmq);
  });
}
