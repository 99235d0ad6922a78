/** `make bench WHAT=on-call`: times the desk's pages in a browser, and its commands, with few and with many dead letters. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { ConfirmChannel } from 'amqplib';
import type { Browser, Request } from 'playwright-core';
import { findBrowserForTests } from '../../test/harness/chromium.ts';
import { inWords, keepResult, say } from '../figures.ts';
import { describeSurroundings } from '../machine.ts';
import { launchBrowser } from '../pages/browser.ts';
import { medianBy } from '../result.ts';
import { call, type System, withServices } from '../system.ts';
import { fillWithPayments } from './payments.ts';
import { type Desk, startDesk, withQueues } from './stage.ts';

const { values } = parseArgs({ options: { size: { type: 'string' } } });
const many = Number(values.size ?? 300_000);
if (!Number.isInteger(many) || many < 100) throw new RangeError('--size must be an integer of at least 100');
const SIZES = [100, many];
const ROUNDS = 3;
/** A page is complete once it has not asked for anything new for this many milliseconds. */
const QUIET = 700;

const QUEUE = '/desk?queue=billing';
const pagesWith = (id: string) => ({
  'the ranking of queues': '/',
  'the page of the queue': QUEUE,
  'the page of a group with two thirds of the letters': `${QUEUE}&where=body.currency%3DCHF`,
  'a search for one invoice': `${QUEUE}&search=%22INV-31%22`,
  'a search for a field and its value': `${QUEUE}&search=invoice+INV-31`,
  'one letter': `${QUEUE}#message=${id}`,
  'all dead letters': '/desk',
  'all messages': '/kind',
});

const OF_GROUP = '--queue billing --where body.currency=CHF';
const commandsWith = (id: string) => ({
  '`status`': 'status',
  '`dead-letters queues`': 'dead-letters queues',
  '`dead-letters causes`': 'dead-letters causes --queue billing',
  '`dead-letters list`': 'dead-letters list --queue billing',
  '`dead-letters list --where`, for one invoice': 'dead-letters list --queue billing --where body.invoice=INV-31',
  '`dead-letters show`': `dead-letters show ${id}`,
  '`dead-letters explain`': 'dead-letters explain --queue billing',
  '`dead-letters redrive --dry-run`, for that group': `dead-letters redrive ${OF_GROUP} --dry-run`,
  '`dead-letters edit --dry-run`, for that group': `dead-letters edit ${OF_GROUP} --set body.currency=EUR --dry-run`,
  '`dead-letters discard --dry-run`, for all': 'dead-letters discard --queue billing --comment test --dry-run',
  '`dead-letters export`, for all': 'dead-letters export --queue billing',
  '`retries list`': 'retries list',
  '`known list`': 'known list',
  '`operations list`': 'operations list',
  '`audit`': 'audit',
  '`balance`': 'balance',
});

/** Resolves with the milliseconds until the page names the queue, and has an answer to each of its requests. It does not count repeated ones. */
async function timePage(browser: Browser, desk: Desk, path: string): Promise<number> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  await page.addInitScript({ content: `localStorage.setItem('desk-token', ${JSON.stringify(desk.token)})` });
  const [asked, open, refused] = [new Set<string>(), new Set<Request>(), [] as string[]];
  const began = performance.now();
  let ended = began;
  const end = (request: Request) => {
    if (open.delete(request)) ended = performance.now();
  };
  page.on('request', (request) => {
    if (!asked.has(request.url())) open.add(request);
    asked.add(request.url());
  });
  page.on('requestfinished', end);
  // The page aborts its first requests once it knows the user, and asks again.
  page.on('requestfailed', (request) => {
    if (open.has(request)) asked.delete(request.url());
    end(request);
  });
  page.on('response', (response) => {
    if (response.status() >= 400) refused.push(response.url());
  });
  await page.goto(desk.url + path);
  // Some pages also wait for the live feed, which is not a request.
  while (!(await page.locator('body').innerText()).includes('billing')) {
    if (performance.now() - began > 60_000) throw new Error(`${path} does not name the queue`);
    await sleep(50);
  }
  ended = performance.now();
  while (open.size > 0 || performance.now() - ended < QUIET) await sleep(50);
  await page.close();
  if (refused.length > 0) throw new Error(`${path} has failed: ${refused.join()}`);
  return ended - began;
}

async function timeCommand(desk: Desk, line: string): Promise<number> {
  const [command = '', ...words] = line.split(' ');
  const began = performance.now();
  const code = await desk.exitCodeOf(command, ...words);
  // `status` exits with 1 because of the dead letters.
  if (code !== (command === 'status' ? 1 : 0)) throw new Error(`${line} has exited with ${code}`);
  return performance.now() - began;
}

/** Resolves with the median milliseconds of each page and command. */
async function measure(system: System, channel: ConfirmChannel, letters: number): Promise<Map<string, number>> {
  const desk = await startDesk(system);
  await fillWithPayments(system, channel, letters);
  const list = await call<{ dead_letters: { message_id: string }[] }>(
    desk,
    'GET',
    '/dead-letters',
    undefined,
    desk.token,
  );
  const id = list.dead_letters[0]?.message_id ?? '';
  const browser = await launchBrowser(findBrowserForTests());
  const timers = [
    ...Object.entries(pagesWith(id)).map(([label, path]) => ({ label, time: () => timePage(browser, desk, path) })),
    ...Object.entries(commandsWith(id)).map(([label, line]) => ({ label, time: () => timeCommand(desk, line) })),
  ];
  const times = new Map(timers.map(({ label }): [string, number[]] => [label, []]));
  try {
    for (let round = 0; round < ROUNDS; round += 1)
      for (const { label, time } of timers) {
        const took = Math.round(await time());
        say(`${inWords(letters)} letters, ${label}: ${took} ms`);
        times.get(label)?.push(took);
      }
  } finally {
    await browser.close();
  }
  return new Map([...times].map(([label, all]) => [label, medianBy(all, Number) ?? NaN]));
}

const before = await describeSurroundings();
await withServices(async (services) => {
  const columns: Map<string, number>[] = [];
  for (const letters of SIZES)
    columns.push(await withQueues(services, (system, channel) => measure(system, channel, letters)));
  await keepResult(
    {
      name: 'on-call',
      of: `dead letters of one queue, median of ${ROUNDS} rounds`,
      surroundings: { ...before, ...services.versions },
      head: ['', ...SIZES.map((letters) => `${inWords(letters)} letters, ms`)],
      rows: [...(columns[0]?.keys() ?? [])].map((label) => [label, ...columns.map((one) => one.get(label) ?? NaN)]),
    },
    { name: 'latest-on-call', isLatest: values.size === undefined },
  );
});
process.exit(0);
