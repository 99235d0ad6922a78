/** `make bench WHAT=explaining`: measures how long the desk takes to explain, filter and search the dead letters of one queue. */
import { parseArgs } from 'node:util';
import type { ConfirmChannel } from 'amqplib';
import type { Explanation } from '../../apis/web/desk/explanation.ts';
import { OPERATOR } from '../../test/harness/secret.ts';
import { inWords, keepResult } from '../figures.ts';
import { describeSurroundings, readPeakMegabytes } from '../machine.ts';
import { medianBy } from '../result.ts';
import { call, type System, withServices } from '../system.ts';
import { fillWithPayments } from './payments.ts';
import { withQueues } from './stage.ts';

const PROGRAMS = 'bench/dead-letters/programs.ts';

const { values } = parseArgs({ options: { size: { type: 'string' } } });
const letters = Number(values.size ?? 300_000);
if (!Number.isInteger(letters) || letters < 1_000) throw new RangeError('--size must be an integer of at least 1,000');
const ROUNDS = 3;

const LIST = '/dead-letters?queue=billing&limit=50';
const REQUESTS = {
  '`explain`': ['/dead-letters/explanation?queue=billing'],
  'all requests of the page of the queue, together': [
    ...['/dead-letters/explanation?queue=billing', '/queue?name=billing', '/queue/deaths?name=billing'],
    ...[LIST, '/dead-letters/groups?queue=billing'],
  ],
  'the first 50 letters of a group': [`${LIST}&where=body.currency=CHF`],
  'the causes of a group with two thirds of the letters': [
    '/dead-letters/groups?queue=billing&where=body.currency=CHF',
  ],
  '`--where` for one invoice': [`${LIST}&where=body.invoice=INV-1234`],
  '`--search` for that invoice': [`${LIST}&q="INV-1234"`],
  '`--where` for a range that no letter is in': [`${LIST}&where=body.amount<0`],
};

/** Resolves with the median milliseconds of each request, and then the peak memory. */
async function measure(system: System, channel: ConfirmChannel, isPacked: boolean): Promise<number[]> {
  const start = (role: string, portName: string) =>
    system.start({ name: role, main: PROGRAMS, args: [role], portName });
  const web = await start('web', 'WEB_HTTP_PORT');
  await start('consumer', 'CONSUMER_HTTP_PORT');
  await fillWithPayments(system, channel, letters, isPacked);
  const { token } = await call<{ token: string }>(web, 'POST', '/login', OPERATOR);
  const get = <Answer>(path: string) => call<Answer>(web, 'GET', path, undefined, token);
  const { groups } = await get<Explanation>('/dead-letters/explanation?queue=billing');
  const found = groups.map(({ where }) => where.toSorted().join(' ')).join(', ');
  if (found !== 'body.currency=CHF, header.tenant=acme key=order.refunded') throw new Error(`wrong groups: ${found}`);
  const times = Object.values(REQUESTS).map((): number[] => []);
  for (let round = 0; round < ROUNDS; round += 1)
    for (const [n, paths] of Object.values(REQUESTS).entries()) {
      const began = performance.now();
      await Promise.all(paths.map(get));
      times[n]?.push(Math.round(performance.now() - began));
    }
  const peaks = await readPeakMegabytes([{ name: 'web', pid: web.pid }]);
  return [...times.map((all) => medianBy(all, Number) ?? NaN), Math.round(peaks.web ?? NaN)];
}

const before = await describeSurroundings();
await withServices(async (services) => {
  const plain = await withQueues(services, (system, channel) => measure(system, channel, false));
  const packed = await withQueues(services, (system, channel) => measure(system, channel, true));
  const labels = [...Object.keys(REQUESTS).map((label) => `${label}, ms`), "the web process's peak memory, MB"];
  await keepResult(
    {
      name: 'explaining',
      of: `${inWords(letters)} dead letters, median of ${ROUNDS} rounds`,
      surroundings: { ...before, ...services.versions },
      head: ['', 'JSON', 'gzip'],
      rows: labels.map((label, n) => [label, plain[n] ?? NaN, packed[n] ?? NaN]),
    },
    { name: 'latest-explaining', isLatest: values.size === undefined },
  );
});
process.exit(0);
