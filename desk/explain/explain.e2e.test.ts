// A real service rejects order lines with planted faults, and the desk has to find them.
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Explanation } from '../../apis/web/desk/explanation.ts';
import { changeLetters } from '../../cli/api-client/changes.ts';
import { explainLetters } from '../../cli/desk/explain.ts';
import { exportLetters } from '../../cli/api-client/letters.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { deadLettersOf } from '../../index.ts';
import { FAULTS, type Line, orderLines, seededRandom } from './order-lines.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { startSystem } from '../system.fixture.ts';

const random = seededRandom(1);
const lines = orderLines(random).slice(0, 6_000);
const numbersWhere = (holds: (line: Line, n: number) => boolean) => lines.flatMap((one, n) => (holds(one, n) ? n : []));

const HOSTILE = `it's $(touch x) \u001b[31m; --`;
const isHostile = (_: Line, n: number) => n % 150 === 7;
const PLANTED = [FAULTS.country, FAULTS.tenantAndKey, isHostile].map(numbersWhere);
const DEAD = {
  billing: new Set(PLANTED.flat()),
  chance: new Set(numbersWhere(() => random() < 0.03)),
  outage: new Set(numbersWhere((_, n) => n >= 3_000 && n < 3_200)),
};
const FLAKY = new Set(numbersWhere(() => random() < 0.08));

/** Moves the failed retries into the past. Otherwise, the brake would hold up the others for minutes. */
const RELEASE_BRAKE = `
  update ingestion.letter_sends set started_at = started_at - interval '2 min', delivered_at = delivered_at - interval '2 min'
   where state = 'died_again' and started_at > now() - interval '2 min'`;

let system: Awaited<ReturnType<typeof startSystem>>;
let isFixed = false;
const afterFix: number[] = [];

beforeAll(async () => {
  system = await startSystem(installedBroker(), {
    hasOwnQueues: false,
    kinds: [deadLettersOf('billing.dlq', { watch: '1s', retries: { attempts: 2, delays: ['50ms'] } })],
  });
  const { channel } = system;
  for (const [queue, dead] of Object.entries(DEAD)) {
    await channel.assertExchange(queue, 'fanout');
    await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    await channel.bindQueue(queue, queue, '');
    const failedOnce = new Set<number>();
    await channel.consume(queue, (delivery) => {
      if (!delivery) return;
      const n = Number(delivery.properties.messageId);
      if (isFixed) afterFix.push(n);
      const fails = !isFixed && (dead.has(n) || (FLAKY.has(n) && !failedOnce.has(n)));
      failedOnce.add(n);
      if (fails) channel.reject(delivery, false);
      else channel.ack(delivery);
    });
    for (const [n, line] of lines.entries()) {
      const body = { ...line.body, channel: isHostile(line, n) ? HOSTILE : ['web', 'app'][n % 2] };
      const properties = { messageId: String(n), appId: 'checkout', headers: { tenant: line.tenant } };
      channel.publish(queue, line.key, Buffer.from(JSON.stringify(body)), properties);
    }
    await channel.waitForConfirms();
  }
  for (const [queue, dead] of Object.entries(DEAD)) {
    const retries = { succeeded: [...FLAKY].filter((n) => !dead.has(n)).length };
    await eventually(async () => {
      await system.pool.query(RELEASE_BRAKE);
      expect(await system.get(`/v0/queue?name=${queue}`)).toMatchObject({ dead: dead.size, retries });
    });
  }
});
afterAll(() => system.stop());

const run = async (action: Parameters<typeof runAction>[1], json = false) =>
  (await runAction(system.url, action, json, system.env)).text;
const explain = (queue: string, json = false) => run((terminal) => explainLetters(terminal, { queue }), json);
const explained = async (queue: string) => JSON.parse(await explain(queue, true)) as Explanation;
const ascending = (numbers: number[]) => numbers.toSorted((a, b) => a - b);

async function selectedBy(where: string[]): Promise<number[]> {
  const exported = await run((terminal) => exportLetters(terminal, [], { queue: 'billing', where }));
  return ascending([...exported.matchAll(/"messageId":"(\d+)"/g)].map(([, n]) => Number(n)));
}

test('each group selects exactly the letters of one planted fault', async () => {
  const { groups, unexplained, letters } = await explained('billing');
  const selected = await Promise.all(groups.map(({ where }) => selectedBy(where)));
  expect(selected).toEqual(PLANTED.toSorted((a, b) => b.length - a.length));
  expect(groups.map((group) => group.letters)).toEqual(selected.map(({ length }) => length));
  expect([letters, unexplained]).toEqual([DEAD.billing.size, 0]);
});

test('a shell reads each printed condition as it is', async () => {
  const text = await explain('billing');
  expect(text).toMatch(
    /^\d+ dead letters, compared with \d+ whose retry succeeded\n +dead {2}recovered {2}they have in/,
  );
  expect(text).not.toContain('\u001b');
  const printed = [...text.matchAll(/^ +\d+ +0 {2}(.*)$/gm)].map(([, words = '']) =>
    execFileSync('bash', ['-c', `printf '%s\\n' ${words}`], { encoding: 'utf8' })
      .trimEnd()
      .split('\n'),
  );
  expect(printed).toEqual((await explained('billing')).groups.map(({ where }) => where));
  expect(printed).toContainEqual([`body.channel=${HOSTILE}`]);
});

test('failures by chance are not explained by a field', async () => {
  expect(await explained('chance')).toMatchObject({ groups: [], frequent: [], unexplained: DEAD.chance.size });
});

test('an outage is not explained by a field, and is named first', async () => {
  expect(await explained('outage')).toMatchObject({ groups: [], unexplained: 200, failed_in_row: true });
  expect((await explain('outage')).split('\n').slice(1, 3).join()).toMatch(/^All of them died within .*like an outage/);
});

test('the chart has each dead and each recovered letter', async () => {
  // The chart begins at the oldest dead letter, and the recovered ones have failed before its last death.
  await system.pool.query(
    `update ingestion.messages set died_at = died_at - interval '1 h' where title = 'outage 3000'`,
  );
  const { bars } = (await system.get('/v0/queue/deaths?name=outage')) as { bars: Record<string, number>[] };
  const sumOf = (series: string) => bars.reduce((sum, bar) => sum + (bar[series] ?? NaN), 0);
  expect([sumOf('dead'), sumOf('recovered')]).toEqual([200, [...FLAKY].filter((n) => !DEAD.outage.has(n)).length]);
});

test('a redrive of a group sends only its letters, and records its queue and fields', async () => {
  isFixed = true;
  const where = ['header.tenant=acme', 'key=order.refunded'];
  await run((terminal) => changeLetters(terminal, 'redrive', [], { queue: 'billing', where, wait: true }));
  expect(ascending(afterFix)).toEqual(PLANTED[1]);
  const { rows } = await system.pool.query('select filter, cardinality(message_ids) as ids from ingestion.operations');
  expect(rows).toEqual([{ filter: { queue: 'billing', where: ['header.tenant …', 'key …'] }, ids: afterFix.length }]);
  expect((await explained('billing')).groups).toHaveLength(2);
});
