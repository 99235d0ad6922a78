import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocket } from 'ws';
import { queryOnce } from '../../test/harness/query-once.ts';
import { say } from '../figures.ts';
import { metricValue, sum } from '../machine.ts';
import { quantile } from '../result.ts';
import { call, readMetrics, type OurServer } from '../system.ts';

/** A GET request. `n` counts its repetitions. */
type Question = [name: string, path: (n: number) => string];
type Rows = [string, ...number[]][];

export async function askAboutOrders(storefront: OurServer, endput: string, count: number) {
  say('waiting until the storefront has counted the products');
  while ((await queryOnce(endput, 'select from product_changes limit 1')).length > 0) {
    if (storefront.hasExited()) throw new Error('the storefront has exited');
    await sleep(1_000);
  }
  const sample = 'select message_id as id from orders tablesample system (1) limit 50';
  const some = await queryOnce<{ id: string }>(endput, sample);
  const { products } = await call<{ products: { key: string }[] }>(storefront, 'GET', '/products');
  const { next } = await call<{ next: string }>(storefront, 'GET', '/orders?limit=50');
  const product = (n: number) => 1_000 + ((n * 37) % (count - 1_000));
  return ask(storefront, [
    ['totals', () => '/totals'],
    ['orders, newest', () => '/orders'],
    ['orders, next page', () => `/orders?after=${encodeURIComponent(next)}`],
    ['orders, by message ID', (n) => `/orders?search=${some[n % some.length]?.id ?? ''}`],
    ['orders, by source ID', (n) => `/orders?source=system_2&source_id=${1 + n * 1_001}`],
    ['orders, by product key', (n) => `/orders?product=${products[n % products.length]?.key ?? ''}`],
    ['orders, search for one product', (n) => `/orders?search=product%20${product(n)}`],
    ['orders, search for a word in every product name', () => '/orders?search=product'],
    ['one order', (n) => `/messages/${some[n % some.length]?.id ?? ''}`],
    ['products, best sellers', () => '/products'],
    ['products, search for one product', (n) => `/products?search=product%20${product(n)}`],
    ['products, search for a word in every name', () => '/products?search=product'],
  ]);
}

export async function askAboutLetters(storefront: OurServer, endput: string) {
  const letters = '/dead-letters';
  const cause = `cause_key=${(await firstGroup(storefront)).cause_key}`;
  const times = 'died_from=2026-01-05&died_before=2026-01-10';
  const ids = await queryOnce<{ id: string }>(endput, 'select message_id as id from message_bodies limit 50');
  const day = (n: number) => String(2 + (n % 18)).padStart(2, '0');
  return ask(storefront, [
    ['summary', () => `${letters}/summary`],
    ['groups', () => `${letters}/groups`],
    ['groups, by source and reason', () => `${letters}/groups?state=dead&source=system_1&reason=invalid_message`],
    ['groups, search for one product', (n) => `${letters}/groups?title=product%20${1_000 + n}`],
    ['newest page', () => `${letters}?state=dead`],
    ['page by time of death', (n) => `${letters}?state=dead&died_before=2026-01-${day(n)}T12:00:00Z`],
    ['page by source', () => `${letters}?state=dead&source=system_2`],
    ['page by cause, source and time', () => `${letters}?state=dead&${cause}&source=system_1&${times}`],
    ['page, search for one product', (n) => `${letters}?title=product%20${1_000 + n}`],
    ['page, search for a word in every product name', () => `${letters}?title=product`],
    ['one dead letter', (n) => `${letters}/${ids[n % ids.length]?.id ?? ''}`],
  ]);
}

async function firstGroup(storefront: OurServer) {
  const path = '/dead-letters/groups?state=dead';
  const { groups } = await call<{ groups: { cause_key: string; count: number }[] }>(storefront, 'GET', path);
  if (groups[0] === undefined) throw new Error('there is no group of dead letters');
  return groups[0];
}

/** Sends each request 50 times, after one to warm up. */
async function ask(storefront: OurServer, questions: readonly Question[]) {
  const rows: Rows = [];
  for (const [name, path] of questions) {
    const took: number[] = [];
    for (let n = 0; n <= 50; n += 1) {
      const began = performance.now();
      await call(storefront, 'GET', path(n));
      if (n > 0) took.push(performance.now() - began);
    }
    rows.push([name, quantile(took, 0.5), quantile(took, 0.95)]);
  }
  return { head: ['request', 'p50, ms', 'p95, ms'], rows };
}

/** Measures the duration and memory of redriving a group of dead letters. No consumer is running. */
export async function redriveGroup(storefront: OurServer, password: string) {
  const user = { name: 'operator', password };
  const { token } = await call<{ token: string }>(storefront, 'POST', '/login', user);
  const memory = async () => metricValue(await readMetrics(storefront), 'process_resident_memory_bytes') / 1e6;
  const { cause_key, count } = await firstGroup(storefront);
  const memories = [await memory()];

  const ordered = performance.now();
  const order = { selection: { filter: { cause_key } } };
  const { id } = await call<{ id: string }>(storefront, 'POST', '/dead-letters/redrive', order, token);
  const took = performance.now() - ordered;
  for (let state = ''; state !== 'done';) {
    await sleep(250);
    ({ state } = await call<{ state: string }>(storefront, 'GET', `/operations/${id}`, undefined, token));
    memories.push(await memory());
  }
  const seconds = (performance.now() - ordered) / 1_000;
  const rows: Rows = [
    ['dead letters in the group', count],
    ['response to the request, ms', took],
    ['until all are published and confirmed, s', seconds],
    ['messages/s', count / seconds],
    ['storefront memory before, MB', memories[0] ?? 0],
    ['peak storefront memory, MB', Math.max(...memories)],
  ];
  return { head: ['', ''], rows };
}

/** Measures what `clients` clients receive from the feed and what that costs the storefront. Another client never reads. */
export async function measureFeed(storefront: OurServer, { clients, seconds }: { clients: number; seconds: number }) {
  const seen = { frames: 0, bytes: 0, attempts: 0, stored: 0 };
  const count = (data: Buffer) => {
    seen.frames += 1;
    seen.bytes += data.length;
  };
  const watch = (data: Buffer) => {
    const { attempts, totals } = JSON.parse(data.toString()) as {
      attempts?: { sampled?: { of: number } };
      totals?: { sources: { stored: number }[] } | null;
    };
    seen.attempts += attempts?.sampled?.of ?? 0;
    if (totals) seen.stored = sum(totals.sources.map((source) => source.stored));
  };
  const sockets = [await openClient(storefront.url)];
  sockets[0]?.pause();
  while (sockets.length <= clients) {
    const some = Array.from({ length: Math.min(50, clients + 1 - sockets.length) }, () => openClient(storefront.url));
    sockets.push(...(await Promise.all(some)));
  }
  for (const socket of sockets.slice(1)) socket.on('message', count);
  sockets[1]?.on('message', watch);

  const read = async () => {
    const metrics = await readMetrics(storefront);
    return {
      ...{ ...seen, at: performance.now() / 1_000, cpu: metricValue(metrics, 'process_cpu_seconds_total') },
      memory: metricValue(metrics, 'process_resident_memory_bytes') / 1e6,
      dropped: metricValue(metrics, 'storefront_clients_dropped_total'),
    };
  };
  // By then, the storefront has sent the initial data to all clients.
  await sleep(10_000);
  const before = await read();
  await sleep(seconds * 1_000);
  const after = await read();
  for (const socket of sockets) socket.terminate();
  const a = (what: keyof typeof after) => (after[what] - before[what]) / (after.at - before.at);
  const rows: [string, number][] = [
    ['attempts/s reported', a('attempts')],
    ['frames/s per client', a('frames') / clients],
    ['bytes per frame', a('bytes') / Math.max(a('frames'), 1)],
    ['orders/s counted in the totals', a('stored')],
    ['storefront memory after 10 s, MB', before.memory],
    ['storefront memory at the end, MB', after.memory],
    ['storefront CPU, % of a core', a('cpu') * 100],
    ['clients dropped (1 does not read)', after.dropped],
  ];
  return { head: ['', ''], rows };
}

async function openClient(url: string): Promise<WebSocket> {
  const socket = new WebSocket(`${url.replace('http', 'ws')}/ws`, { headers: { origin: url } });
  await once(socket, 'open');
  // The storefront drops a client that does not read.
  socket.on('error', () => undefined);
  socket.send('{"type":"hello"}');
  return socket;
}
