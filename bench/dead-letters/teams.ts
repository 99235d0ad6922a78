/** `make bench WHAT=teams`: compares the pages of a team's member with those of a global user. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { ConfirmChannel } from 'amqplib';
import { createToken } from '../../apis/web/access/tokens.ts';
import { withDatabase } from '../../desk/plan/look.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { inWords, keepResult } from '../figures.ts';
import { describeSurroundings } from '../machine.ts';
import { medianBy } from '../result.ts';
import { call, type System, withServices } from '../system.ts';
import { IN_STATE, withQueues } from './stage.ts';

const { values } = parseArgs({ options: { size: { type: 'string' } } });
const letters = Number(values.size ?? 100_000);
if (!Number.isInteger(letters) || letters < 100) throw new RangeError('--size must be an integer of at least 100');
const TEAMS = 200;
const QUEUES = 2_000;
const ROUNDS = 7;

/** Team 0 is the member's, and queue 0 is its busiest. */
const nameOf = (queue: number) => `team-${queue % TEAMS}.service-${queue}`;

function queueOfLetter(n: number): string {
  const hash = Math.imul(n, 2_654_435_761) >>> 8;
  if (n % 10 === 0) return nameOf(0);
  return nameOf(n % 10 === 1 ? (hash * TEAMS) % QUEUES : hash % QUEUES);
}

async function declareQueues(channel: ConfirmChannel): Promise<void> {
  for (let queue = 0; queue < QUEUES; queue += 1) {
    const deadLetterQueue = `team-${queue % TEAMS}.dlq`;
    await channel.assertQueue(deadLetterQueue);
    await channel.assertQueue(nameOf(queue), { deadLetterExchange: '', deadLetterRoutingKey: deadLetterQueue });
    await channel.consume(nameOf(queue), (one) => one && channel.reject(one, false));
  }
}

async function fill(system: System, channel: ConfirmChannel): Promise<void> {
  for (let n = 1; n <= letters; n += 1) {
    const body = { invoice: `INV-${n}`, currency: n % 3 === 0 ? 'CHF' : 'EUR', note: 'x'.repeat(200) };
    channel.sendToQueue(queueOfLetter(n), Buffer.from(JSON.stringify(body)), { messageId: String(n) });
    if (n % 1_000 === 0) await channel.waitForConfirms();
  }
  const deadline = performance.now() + 120_000 + letters * 3;
  while ((await queryOnce<{ n: number }>(system.urls.endput, IN_STATE, ['dead']))[0]?.n !== letters) {
    await system.checkAlive();
    if (performance.now() > deadline) throw new Error('timed out while waiting for the letters');
    await sleep(500);
  }
  await queryOnce(system.urls.endput, 'vacuum analyze');
}

const BUSIEST = nameOf(0);
const OF_BOTH = ['/dead-letters/summary', '/balance'];
const PAGES = {
  'the first page': ['/queues', '/overview'],
  'all dead letters': ['/dead-letters?limit=50', '/dead-letters/groups', '/operations', ...OF_BOTH],
  'the page of the busiest queue': [
    ...OF_BOTH,
    ...[`/queue?name=${BUSIEST}`, `/queue/deaths?name=${BUSIEST}`, `/operations?queue=${BUSIEST}`],
    ...['/dead-letters', '/dead-letters/groups', '/dead-letters/explanation'].map((path) => `${path}?queue=${BUSIEST}`),
  ],
  'a search for one invoice': ['/dead-letters?limit=50&q="INV-10"'],
  'the audit log': ['/audit'],
};

async function measure(system: System, channel: ConfirmChannel): Promise<(string | number)[][]> {
  const { endput } = system.urls;
  await declareQueues(channel);
  const teams = Array.from({ length: TEAMS }, (_, n) => ['--team', `team-${n}=team-${n}.*`]);
  const args = ['--take', 'team-*', ...teams.flat()];
  const env = { ATTEMPT_LOG_URL: endput, DESK_READING: 'private' };
  const desk = await system.start({ name: 'desk', main: 'desk', args, portName: 'WEB_HTTP_PORT', env });
  await fill(system, channel);

  const expiresAt = new Date(Date.now() + 3_600_000);
  const tokenOf = (name: string, teams: string[] | null) =>
    withDatabase(endput, 'bench', (pool) => createToken(pool, { name, role: 'viewer', teams, expiresAt }, 'bench'));
  const tokens = { global: await tokenOf('global', null), member: await tokenOf('member', ['team-0']) };
  const { queues } = await call<{ queues: unknown[] }>(desk, 'GET', '/queues', undefined, tokens.member);
  if (queues.length !== QUEUES / TEAMS) throw new Error(`the member has ${queues.length} queues`);

  async function time(paths: readonly string[], token: string | undefined): Promise<number> {
    await sleep(1_000);
    const began = performance.now();
    await Promise.all(paths.map((path) => call(desk, 'GET', path, undefined, token)));
    return performance.now() - began;
  }
  const rows = [];
  for (const [page, paths] of Object.entries(PAGES)) {
    const rounds: Record<keyof typeof tokens, number>[] = [];
    for (let round = 0; round < ROUNDS; round += 1)
      rounds.push({ global: await time(paths, tokens.global), member: await time(paths, tokens.member) });
    const medianOf = (user: keyof typeof tokens) => medianBy(rounds, (one) => one[user])?.[user] ?? NaN;
    const [global, member] = [medianOf('global'), medianOf('member')];
    rows.push([page, Math.round(global), Math.round(member), member / global]);
  }
  return rows;
}

const before = await describeSurroundings();
await withServices(async (services) => {
  await keepResult(
    {
      name: 'teams',
      of: `${TEAMS} teams, ${inWords(QUEUES)} queues and ${inWords(letters)} dead letters, median of ${ROUNDS} rounds`,
      surroundings: { ...before, ...services.versions },
      head: ['', 'a global user, ms', 'a member, ms', 'ratio'],
      rows: await withQueues(services, measure),
    },
    { name: 'latest-teams', isLatest: values.size === undefined },
  );
});
process.exit(0);
