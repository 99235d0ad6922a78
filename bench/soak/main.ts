/**
 * `make bench WHAT=retention`: sends `--rate` messages per second for `--minutes`, under the retention `--keep`. They come from the outbox, over HTTP,
 * from a publisher in ordered groups, as follow-ups and from an attached table. Some are retried, and some die and are redriven or discarded.
 * The run fails if a store keeps growing, if the rate drops, if the books are wrong at any sample, or if the stored data is wrong in the end.
 */
import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { createPublisher } from '../../index.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import { newPassword } from '../../local/settings.ts';
import { parseDuration } from '../../runtime/configuration.ts';
import { inParts } from '../../runtime/parts.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { aligned, inWords, say, tableOf } from '../figures.ts';
import { call, openSystem, type System, withServices, type OurServer } from '../system.ts';
import { keepsGrowing, thirdsOf } from './plan.ts';
import { checkBooks, checkEffects, readSizes, type Sizes } from './samples.ts';

const PROGRAMS = 'bench/soak/programs.ts';
/** Milliseconds between two samples. The operator acts as often. */
const INTERVAL = 10_000;
/** Each number is sent as three kinds, inserts one row and deletes another, and every second one has a follow-up. */
const MESSAGES_PER_NUMBER = 5.5;
/** A row of the attached table is deleted after so many seconds. */
const ROW_LIFETIME = 10;
/** Autovacuum visits a database once a minute, so files level off later than rows do. */
const VACUUM_DELAY = 120_000;
const SLACK = { rows: 10, KiB: 256 };

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '20' },
    rate: { type: 'string', default: '550' },
    keep: { type: 'string', default: '60s' },
  },
});
const seconds = Math.round(Number(values.minutes) * 60);
const perSecond = Math.ceil(Number(values.rate) / MESSAGES_PER_NUMBER);
const keep = parseDuration(values.keep);
const third = (seconds * 1_000) / 3;
if (!(perSecond > 0 && third >= keep * 1.25))
  throw new RangeError('--rate must be positive, and --minutes must be about four times as long as --keep, or longer');

const password = newPassword();
const halfOfKeep = `${Math.floor(keep / 2)}ms`;
const failures = await withServices(async (services) => {
  const system = await openSystem(services, {
    ...{ SOAK_KEEP: values.keep, ATTEMPT_LOG_TTL: values.keep, HANDLER_TIMEOUT: halfOfKeep, OUTAGE_HOLD: halfOfKeep },
    ...{ IDEMPOTENCY_KEY_TTL: halfOfKeep, REPEATED_BODY_TTL: halfOfKeep },
    ...{ DESK_OPERATOR_NAME: 'operator', DESK_OPERATOR_PASSWORD: password, DESK_SESSION_TTL: '12h' },
  });
  try {
    return await soak(system, services.rabbitmq.managementUrl);
  } catch (error) {
    say(system.lastLines());
    throw error;
  } finally {
    await system.close();
  }
});
say(failures.length > 0 ? `FAILED:\n${failures.join('\n')}` : 'passed');
process.exit(failures.length > 0 ? 1 : 0);

async function soak(system: System, managementUrl: string): Promise<string[]> {
  const web = await startProcesses(system);
  const { token } = await call<{ token: string }>(web, 'POST', '/login', { name: 'operator', password });
  const samples: { sizes: Sizes; rate: number }[] = [];
  const ended = new AbortController();
  const watch = async () => {
    for (let before = { stored: 0, at: performance.now() }; ;) {
      await sleep(INTERVAL);
      if (ended.signal.aborted) return;
      await system.checkAlive();
      const { stored, deleted } = await checkBooks(system);
      const at = performance.now();
      const rate = ((stored - before.stored) * 1_000) / (at - before.at);
      before = { stored, at };
      const sizes = await readSizes(system, managementUrl);
      samples.push({ sizes, rate });
      const [rows = 0, size = 0] = ['rows', 'KiB'].map((unit) => sizes.get(`destination messages, ${unit}`));
      say(`${inWords(rate)} stored/s, ${inWords(rows)} messages in ${inWords(size)} KiB, ${inWords(deleted)} deleted`);
      await clearDesk(system, web, token);
    }
  };
  const [sent] = await Promise.all([send(system, web).finally(() => ended.abort()), watch()]);

  await eventually(
    async () => {
      await clearDesk(system, web, token);
      const balance = await call<{ balanced: boolean | null }>(web, 'GET', '/balance', undefined, token);
      if (balance.balanced !== true) throw new Error(`the books do not balance: ${JSON.stringify(balance)}`);
      await checkEffects(system, sent);
    },
    120_000,
    INTERVAL,
  );
  const { deleted } = await checkBooks(system);
  say(`The books balance, and the stored data is right. Retention has deleted ${inWords(deleted)} messages.`);
  return judge(samples);
}

async function startProcesses(system: System): Promise<OurServer> {
  const {
    endput,
    sources: [source = ''],
  } = system.urls;
  await queryOnce(endput, 'create table effects (message_id uuid primary key, kind text, n integer, place bigserial)');
  await queryOnce(source, 'create table carts (id integer primary key, items text not null)');
  await promisify(execFile)(process.execPath, [...(await nodeProgram('attach')), source, 'public.carts']);
  const start = (name: string, role: string, portName: string, env: Record<string, string> = {}) =>
    system.start({ name, main: PROGRAMS, args: [role], portName, env });
  for (const name of ['consumer_1', 'consumer_2']) await start(name, 'consumer', 'CONSUMER_HTTP_PORT');
  const shop = await start('source', 'source', 'HTTP_PORT', { SYSTEM: 'shop', SOURCE_DATABASE_URL: source });
  return start('web', 'web', 'WEB_HTTP_PORT', { SOURCE_API_URLS: `shop=${shop.url}` });
}

/** Sends the same load every second, and resolves with how many numbers it has sent. */
async function send({ urls }: System, web: OurServer): Promise<number> {
  const publisher = createPublisher(urls.rabbitmq, { system: 'application' });
  const post = async (n: number) => {
    const headers = { 'content-type': 'application/json', ...(n % 2 === 0 && { 'idempotency-key': String(n) }) };
    const answer = await fetch(`${web.url}/requests`, { method: 'POST', headers, body: JSON.stringify({ n }) });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`a request was answered with ${answer.status}: ${text}`);
  };
  const startedAt = performance.now();
  for (let second = 0; second < seconds; second += 1) {
    await sleep(Math.max(0, startedAt + second * 1_000 - performance.now()));
    const numbers = Array.from({ length: perSecond }, (_, index) => second * perSecond + index);
    await queryOnce(
      urls.sources[0] ?? '',
      `with added as (insert into carts select n, repeat(md5(n::text), 4) from unnest($1::int[]) n),
            removed as (delete from carts where id < $2)
       select count(ingestion.send('plain', json_build_object('n', n))) from unnest($1::int[]) n`,
      [numbers, (second - ROW_LIFETIME) * perSecond],
    );
    for (const some of inParts(numbers, 50))
      await Promise.all(some.flatMap((n) => [post(n), publisher.send('ordered', { n }, { key: String(n) })]));
  }
  await publisher.close();
  return seconds * perSecond;
}

/** Redrives or discards each dead letter, as its fate says. */
async function clearDesk({ urls }: System, web: OurServer, token: string): Promise<void> {
  for (const [act, fate] of Object.entries({ redrive: 'redriven', discard: 'discarded' })) {
    const letters = await queryOnce<{ id: string }>(
      urls.endput,
      `select message_id as id from ingestion.messages where state = 'dead' and died_at is not null and error_message = $1 limit 1000`,
      [`to be ${fate}`],
    );
    const command = {
      selection: { message_ids: letters.map(({ id }) => id) },
      ...(act === 'discard' && { reason: 'planned' }),
    };
    if (letters.length > 0) await call(web, 'POST', `/dead-letters/${act}`, command, token);
  }
}

/** Prints the medians of each third of the run, and returns what has not stayed level. */
function judge(samples: readonly { sizes: Sizes; rate: number }[]): string[] {
  const judgesFiles = third >= keep + VACUUM_DELAY;
  if (!judgesFiles) say('The run is too short to judge the sizes of files, so only rows and queues count.');
  const stores = [...new Set(samples.flatMap(({ sizes }) => [...sizes.keys()]))].map((name) => ({
    name,
    series: samples.map(({ sizes }) => sizes.get(name) ?? 0),
  }));
  const rates = {
    name: 'messages stored per second, without rows of the table',
    series: samples.map(({ rate }) => rate),
  };
  const rows = [rates, ...stores]
    .filter(({ series }) => new Set(series).size > 1)
    .map(({ name, series }) => [name, ...thirdsOf(series).map((value) => inWords(value))]);
  say(aligned(tableOf(['median', 'first third', 'second third', 'last third'], rows)));

  const growing = stores.filter(({ name, series }) =>
    name.endsWith('KiB') ? judgesFiles && keepsGrowing(series, SLACK.KiB) : keepsGrowing(series, SLACK.rows),
  );
  const [first, , last] = thirdsOf(rates.series);
  return [
    ...growing.map(({ name }) => `${name} keeps growing`),
    ...(last < first * 0.9 ? [`the rate has dropped from ${inWords(first)} to ${inWords(last)} per second`] : []),
  ];
}
