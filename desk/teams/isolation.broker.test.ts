// Calls every route of the OpenAPI description as a member of team billing, with the IDs and filters of team zebra. A new route or
// parameter fails here until it has an entry below.
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openFeed } from '../../apis/web/feed/client.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { type Answer, type Caller, startTeams, type TeamDesk } from './teams.fixture.ts';

/** These routes admit members. Any other must refuse them. */
const FOR_TEAMS = [
  ...[
    'GET /v0/audit',
    'GET /v0/balance',
    'GET /v0/overview',
    'GET /v0/queues',
    'GET /v0/queue',
    'GET /v0/queue/deaths',
  ],
  ...['', '/summary', '/groups', '/counts', '/export', '/explanation'].map((path) => `GET /v0/dead-letters${path}`),
  ...['', '/body', '/original', '/draft'].map((path) => `GET /v0/dead-letters/{message_id}${path}`),
  ...['redrive', 'discard', 'restore', '{message_id}/edit'].map((path) => `POST /v0/dead-letters/${path}`),
  ...['edit', 'uploads', 'explanation/sample'].map((path) => `POST /v0/dead-letters/${path}`),
  ...['GET /v0/known-causes', 'POST /v0/known-causes', 'POST /v0/known-causes/{id}/remove'],
  ...['', '/{id}', '/{id}/messages'].map((path) => `GET /v0/operations${path}`),
  ...['pause', 'resume', 'cancel'].map((change) => `POST /v0/operations/{id}/${change}`),
  ...['pause', 'stop', 'resume'].map((change) => `POST /v0/retries/${change}`),
  ...['GET /v0/messages/{message_id}', 'POST /v0/messages/{message_id}/cancel', 'POST /v0/messages/{message_id}/run'],
];
/** These routes are about the caller, or about nothing that is stored. */
const FOR_EVERYONE = ['GET /health/live', 'GET /health/ready', 'GET /v0/session', 'POST /v0/login'];
/** A token has no session, so these refuse it for that reason. */
const FOR_SESSIONS = ['POST /v0/session/renew', 'POST /v0/logout'];

interface Route {
  name: string;
  method: string;
  path: string;
  parameters: { name: string; in: string; required?: boolean }[];
}

let desk: TeamDesk;
let member: Caller;
let admin: Caller;
let routes: Route[];
/** Each value belongs to zebra. Its twin has the same form, but does not exist. */
let theirs: Record<string, [real: string, twin: string][]>;
let preview: string;
let ownDead: string[];

const byIds = (ids: readonly string[]) => ({ selection: { message_ids: ids } });
const operationOf = async (answer: Promise<Answer>) => String((await answer).json.id);

async function failJob(): Promise<string> {
  const text = `select ingestion.send_job('zebra-job', '{"zebraSecret": "zebra-value"}') as id`;
  const id = String((await desk.pool.query<{ id: string }>(text)).rows[0]?.id);
  await eventually(async () => expect(await desk.statesOf([id])).toEqual(['dead']));
  return id;
}

/** Gives zebra letters in every state, with operations, a dry run and a pause. */
async function actAsZebra() {
  const dead = [
    ...(await desk.park('zebra.mail', 7)),
    ...(await desk.park('zebra.sms', 2)),
    ...(await desk.park('zebras', 2)),
  ];
  const [retrying = ''] = await desk.park('zebra.mail', 3, { isRetried: true });
  const [discarded = '', stored = '', paused = '', ...others] = await desk.park('zebra.sms', 6);
  const discard = await operationOf(admin.post('/v0/dead-letters/discard', { ...byIds([discarded]), reason: 'zebra' }));
  const redrive = await operationOf(admin.post('/v0/dead-letters/redrive', { ...byIds([stored]), comment: 'zebra' }));
  const slow = await operationOf(admin.post('/v0/dead-letters/redrive', { ...byIds([paused, ...others]), rate: 1 }));
  await admin.post(`/v0/operations/${slow}/pause`);
  await admin.post('/v0/retries/pause', { queue: 'zebra.mail', comment: 'zebra' });
  const cause = { queue: 'zebra.sms', where: ['body.name=zebra'], note: 'zebra' };
  const known = String((await admin.post('/v0/known-causes', cause)).json.id);
  await eventually(async () => expect(await desk.statesOf([discarded, stored])).toEqual(['discarded', 'stored']));
  return {
    messages: [...dead.slice(0, 1), ...dead.slice(-3), retrying, discarded, stored, await failJob()],
    operations: [discard, redrive, slow],
    known,
  };
}

beforeAll(async () => {
  desk = await startTeams();
  [member, admin] = [await desk.callerWith('operator', ['billing']), await desk.callerWith('operator', null)];
  ownDead = [...(await desk.park('billing.invoices', 3)), ...(await desk.park('billing.refunds', 2))];
  await desk.park('billing.invoices', 1, { isRetried: true });
  const { messages, operations, known } = await actAsZebra();
  // This operation has letters of both teams.
  const mixed = [...(await desk.park('billing.refunds', 1)), ...(await desk.park('zebra.sms', 1))];
  operations.push(await operationOf(admin.post('/v0/dead-letters/discard', { ...byIds(mixed), reason: 'both' })));
  await eventually(async () => expect(await desk.statesOf(mixed)).toEqual(['discarded', 'discarded']));
  preview = String(
    (await admin.post('/v0/dead-letters/redrive', { selection: { filter: {} }, dry_run: true })).json.preview,
  );
  const { groups } = (await admin.get('/v0/dead-letters/groups?kind=zebra-job')).json as {
    groups: { cause_key: string }[];
  };
  const withTwins = (ids: string[]) => ids.map((id): [string, string] => [id, randomUUID()]);
  const named = (...names: string[]) => names.map((name): [string, string] => [name, name.replace('zebra', 'zebru')]);
  const queues = named('zebra.mail', 'zebra.sms', 'zebras', 'zebra.mail.dlq');
  theirs = {
    ...{
      message_id: withTwins(messages),
      id: withTwins([...operations, known]),
      cause_key: withTwins(groups.map((one) => one.cause_key)),
    },
    ...{ name: queues, queue: queues, queues, queue_patterns: named('zebra*', 'zebra.*@*') },
    ...{ kind: named('zebra-job'), kinds: named('zebra-job'), source: named('queue:zebra.mail.dlq') },
    ...{ title: named('zebra'), q: named('zebra-value', 'zebra-server', 'zebra') },
    where: named(
      'body.zebraField=zebra-value',
      'body.zebraField:missing',
      'body.zebraSecret:present',
      'body.name~zebra',
    ),
  };
  const { paths } = (await admin.get('/docs/json')).json as { paths: Record<string, Record<string, Partial<Route>>> };
  routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([verb, { parameters = [] }]) => {
      const method = verb.toUpperCase();
      return { name: `${method} ${path}`, method, path, parameters };
    }),
  );
  await eventually(async () =>
    expect((await member.get('/v0/queues')).json).toMatchObject({ queues: [{ dead: 3 }, { dead: 2 }] }),
  );
});
afterAll(() => desk.stop());

/** These parameters name nothing of a team. Each value is tried as well. */
const NEUTRAL: Record<string, string[]> = {
  ...{
    after: [],
    limit: ['1'],
    order: ['oldest'],
    state: ['discarded', 'retrying', 'dead_or_retrying', 'any'],
    fate: ['unknown', 'not_sent'],
    step: [],
  },
  ...{ reason: ['attempts_exhausted'], died_from: ['2020-01-01'], died_before: ['2999-01-01'] },
  ...{ exact: ['true'], content: ['true'], received: ['true'], unfinished: ['true'] },
};

interface Call {
  method: string;
  url: string;
  body?: unknown;
}

/** Lists the bodies that try to reach zebra. `pick` chooses the real values, or their twins. */
function bodiesOf({ path }: Route, pick: (name: string) => string[]): unknown[] {
  const ofQueues = [...pick('queue').map((queue) => ({ queue })), { queue_patterns: pick('queue_patterns') }];
  if (path.includes('/retries/')) return ofQueues;
  if (path.endsWith('/known-causes')) return ofQueues.map((queues) => ({ ...queues, note: 'why', effect: 'discard' }));
  if (path.endsWith('/sample')) return pick('queue').map((queue) => ({ queue, seconds: 1 }));
  if (path.endsWith('/uploads'))
    return pick('message_id').map((id) => ({ lines: [JSON.stringify({ message_id: id, cycle: 0, body: {} })] }));
  if (path.endsWith('}/edit'))
    return [
      { cycle: 0, changes: { text: '{}' } },
      { cycle: 0, body: {} },
    ];
  if (!/redrive|discard|restore|edit/.test(path)) return [undefined];
  const filters = [
    ...['queue', 'kind', 'source', 'title', 'q', 'cause_key'].flatMap((name) =>
      pick(name).map((value) => ({ [name]: value })),
    ),
    ...['queues', 'queue_patterns', 'kinds', 'where'].flatMap((name) =>
      pick(name).map((value) => ({ [name]: [value] })),
    ),
  ];
  const selections = [
    ...pick('message_id').map((id) => ({ message_ids: [id] })),
    // Without `zebra` in it, such a filter would select letters of billing.
    ...filters.filter((filter) => !JSON.stringify(filter).includes(':missing')).map((filter) => ({ filter })),
    ...pick('queue').map((queue) => ({ filter: { queue, state: 'dead_or_retrying' } })),
    ...pick('preview').map((id) => ({ filter: {}, preview: id })),
  ];
  const commands = [
    ...selections.map((selection) => ({ selection })),
    ...(path.endsWith('redrive') ? selections.map((selection) => ({ selection, again: true })) : []),
    ...(path.endsWith('redrive') ? pick('queue').map((to) => ({ ...byIds(ownDead), to })) : []),
  ];
  const reason = path.endsWith('discard') && { reason: 'why' };
  const rules = path.endsWith('edit') && { set: ['body.name=other'] };
  return commands.flatMap((command) =>
    [true, false].map((isDry) => ({ ...command, ...reason, ...rules, dry_run: isDry })),
  );
}

/** Lists the calls of a route that admits members. The lists for both values of `nth` have the same order. */
function callsOf(route: Route, nth: 0 | 1, twinOfPreview: string): Call[] {
  const { method, path, parameters } = route;
  const pick = (name: string): string[] => {
    const values = name === 'preview' ? [[preview, twinOfPreview][nth] ?? ''] : theirs[name]?.map((pair) => pair[nth]);
    return values ?? NEUTRAL[name] ?? expect.unreachable(`${route.name} has the new parameter ${name}`);
  };
  const [inPath] = parameters.filter((one) => one.in === 'path');
  const paths = inPath ? pick(inPath.name).map((value) => path.replace(`{${inPath.name}}`, value)) : [path];
  const queries = parameters
    .filter((one) => one.in === 'query')
    .flatMap(({ name }) => pick(name).map((value) => `?${new URLSearchParams({ [name]: value }).toString()}`));
  const urls = paths.flatMap((one) => ['', ...queries].map((query) => one + query));
  return urls.flatMap((url) =>
    (method === 'GET' ? [undefined] : bodiesOf(route, pick)).map((body) => ({ method, url, body })),
  );
}

/** Removes what differs between any two requests. An answer may only name zebra if the request does. */
function comparable({ status, text }: Answer, { url, body }: Call): string {
  const sent = `${decodeURIComponent(url)} ${JSON.stringify(body)}`;
  const ids = sent.match(/[\da-f]{8}-[\da-f-]{27}/g) ?? [];
  if (!sent.includes('zebra')) expect(text, sent).not.toMatch(/zebra/i);
  const stable = text
    .replaceAll(/"(as_of|preview|upload|from|since)":"[^"]+"|"bars":\[.*\]|"seconds":\d+/g, '')
    // The suggestion for an unknown field depends on how that is spelled.
    .replace(/The nearest one is \S+/, '');
  const echoed = ids.reduce((all, id) => all.replaceAll(id, 'ID'), stable);
  return `${status} ${/zebr[au]/.test(sent) ? echoed.replaceAll('zebru', 'zebra') : echoed}`;
}

const send = async (call: Call) => comparable(await member.ask(call.method, call.url, call.body), call);
const admitting = () => routes.filter(({ name }) => FOR_TEAMS.includes(name));

const rowsOfOthers = async () =>
  (
    await desk.pool.query(`
      select (select json_agg(m order by message_id) from ingestion.messages m) as messages,
             (select json_agg(json_build_array(id, state) order by id) from ingestion.operations) as operations,
             (select json_agg(id order by id) from ingestion.known_causes) as known,
             (select count(*) from ingestion.uploaded_edits) as uploaded,
             (select json_agg(c order by queue) from ingestion.retry_controls c) as controls`)
  ).rows[0] as object;

test('a route that does not declare how it treats teams refuses a member', async () => {
  expect(routes.map(({ name }) => name)).toEqual(
    expect.arrayContaining([...FOR_TEAMS, ...FOR_EVERYONE, ...FOR_SESSIONS]),
  );
  const others = routes.filter(({ name }) => ![...FOR_TEAMS, ...FOR_EVERYONE, ...FOR_SESSIONS].includes(name));
  expect(others.length).toBeGreaterThan(20);
  for (const { name, method, path } of [
    ...others,
    ...['/docs/json', '/docs/yaml', '/v0/sample'].map((path) => ({ name: path, method: 'GET', path })),
  ]) {
    const answer = await member.ask(
      method,
      path.replaceAll(/\{\w+\}/g, randomUUID()),
      method === 'GET' ? undefined : {},
    );
    expect([name, answer.status, answer.json.code]).toEqual([name, 403, 'ROLE_REFUSED']);
  }
});

test("a member gets the same answer for another team's IDs and filters as for ones that do not exist, and changes nothing", async () => {
  const before = await rowsOfOthers();
  const twinOfPreview = randomUUID();
  for (const route of admitting()) {
    const twins = callsOf(route, 1, twinOfPreview);
    for (const [n, call] of callsOf(route, 0, twinOfPreview).entries()) {
      const answer = await send(call);
      expect(answer, JSON.stringify(call)).toBe(await send(twins[n] as Call));
      expect(answer, JSON.stringify(call)).not.toMatch(/^5/);
    }
  }
  expect(await rowsOfOthers()).toEqual(before);
});

test('nothing that a member reads changes while another team works', async () => {
  const ownUrls = [
    ...admitting().flatMap(({ method, path }) => (method === 'GET' && !path.includes('{') ? path : [])),
    ...['queue?name', 'queue/deaths?name', 'dead-letters/explanation?queue'].map(
      (path) => `/v0/${path}=billing.refunds`,
    ),
    ...['overview', 'balance', 'queues', 'operations', 'dead-letters', 'dead-letters/explanation'].map(
      (path) => `/v0/${path}?queue_patterns=*`,
    ),
    ...['?where=body.nam=x', '?q=cannot', '/groups?q=cannot'].map((query) => `/v0/dead-letters${query}`),
    ...['dead-letters/ID', 'dead-letters/ID/draft', 'messages/ID?content=true'].map(
      (path) => `/v0/${path.replace('ID', ownDead.at(-1) ?? '')}`,
    ),
  ];
  const calls: Call[] = [
    ...ownUrls.map((url) => ({ method: 'GET', url })),
    { method: 'POST', url: '/v0/dead-letters/redrive', body: { selection: { filter: {} }, dry_run: true } },
  ];
  const readAll = async () =>
    Object.fromEntries(await Promise.all(calls.map(async (call) => [call.url, await send(call)] as const)));
  const totalOf = async () =>
    ((await admin.get('/v0/overview')).json.kinds as { dead: number }[]).reduce((sum, { dead }) => sum + dead, 0);
  await eventually(async () => expect((await member.get('/v0/balance')).text).toContain('billing.invoices.dlq'));
  const [before, total] = [await readAll(), await totalOf()];
  expect(JSON.stringify(before)).not.toMatch(/zebra/i);
  expect(before['/v0/dead-letters/summary']).toContain('"kind":"letters","dead":5,"discarded":1');
  expect(before['/v0/dead-letters/redrive']).toContain('"count":5');
  expect(before['/v0/overview']).toContain('5 dead letters need a decision');
  // The other dead-letter queue of billing also has letters of zebra.
  expect(before['/v0/balance']?.match(/"source":"[^"]+"/g)).toEqual(['"source":"queue:billing.invoices.dlq"']);

  await actAsZebra();
  await eventually(async () => expect(await totalOf()).toBeGreaterThan(total));
  expect(await readAll()).toEqual(before);
});

test('the feed of a member only has the sends of their queues', async () => {
  const [own, all] = [
    await openFeed(desk, undefined, { token: member.token }),
    await openFeed(desk, undefined, { token: admin.token }),
  ];
  const sendsIn = ({ frames }: typeof own) =>
    frames.flatMap((frame) => (frame.type === 'delta' ? (frame.attempts?.list ?? []) : []));
  await eventually(() => expect(own.frames.length).toBeGreaterThan(1));
  const ids = [...(await desk.park('zebra.sms', 4)), ...(await desk.park('billing.refunds', 1))];
  await admin.post('/v0/dead-letters/redrive', byIds(ids));
  await failJob();
  await eventually(() => expect(sendsIn(all).map((one) => one.message_id)).toEqual(expect.arrayContaining(ids)));
  await eventually(() => expect(sendsIn(own)).toMatchObject([{ message_id: ids.at(-1), outcome: 'succeeded' }]));

  const polled = await member.get('/ws/frames');
  expect(polled.json).toMatchObject([{ type: 'snapshot', totals: null, attempts: [{ message_id: ids.at(-1) }] }]);
  expect(JSON.stringify(own.frames) + polled.text).not.toMatch(/zebra/i);
  expect(own.frames.flatMap((frame) => (frame.type === 'delta' ? (frame.attempts?.outcomes ?? []) : []))).toEqual([
    { succeeded: 1, retrying: 0, dead: 0 },
  ]);
});
