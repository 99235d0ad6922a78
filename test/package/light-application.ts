// An application that uses the light edition. Its program prints what it has found as JSON, in its last line.
import type { Files } from './application.ts';

const CONFIG = `import { defineConfig, defineKind, Type } from 'order-ingestion';
  export const double = defineKind({ name: 'double', data: Type.Object({ n: Type.Number() }), handle: ({ n }) => ({ n: 2 * n }) });
  export const note = defineKind({ name: 'note', data: Type.Object({}), handle: () => ({}), async store(_, { client }) {
    await client.query('select $1::json', [{ n: 1n }]).catch(() => undefined);
    await client.query("create table notes as select current_setting('lock_timeout') as timeout");
  } });
  export default defineConfig({ kinds: [double, note], broker: Boolean(process.env.RABBITMQ_URL), keep: { result: '1d' } });`;

const PROGRAM = `import { outcome, sendIn, startConsumer, startWeb } from 'order-ingestion';
  import pg from 'pg';
  import { pino } from 'pino';
  import config, { double, note } from './ingestion.config.js';
  const options = { logger: pino({ level: 'warn' }), settings: { WEB_HTTP_PORT: '0', STOP_TIMEOUT: '1m', DESK_READING: 'anyone' } };
  const consumer = await startConsumer(config, options);
  const web = await startWeb(config, options);
  const pool = new pg.Pool({ connectionString: process.env.DESTINATION_DATABASE_URL });
  const { result } = await outcome(pool, await sendIn(pool, double, { n: 21 }), { wait: '2m' });
  const { state } = await outcome(pool, await sendIn(pool, note, {}), { wait: '2m' });
  const [{ timeout }] = (await pool.query('select * from notes')).rows;
  const paths = ['/', '/desk', '/lit-html/lit-html.js', '/lit-html/directives/repeat.js', '/diff/diff/array.js', '/diff/diff/base.js', '/docs/', '/metrics'];
  const failing = [];
  for (const path of paths) {
    const response = await fetch(web.url + path);
    if (!(await response.text()) || !response.ok) failing.push(path);
  }
  for (const path of ['/docs', '/docs/json', '/docs/yaml'])
    if (!(await (await fetch(web.url + path)).text()).includes('/v0/dead-letters')) failing.push(path);
  const closed = await startWeb(config, { ...options, settings: { ...options.settings, DESK_READING: 'private' } });
  for (const path of ['/docs', '/docs/', '/docs/json', '/docs/yaml']) {
    const response = await fetch(closed.url + path);
    if (response.status !== 401 || (await response.text()).includes('/v0/dead-letters')) failing.push('private ' + path);
  }
  await Promise.all([closed.stop(), web.stop(), consumer.stop(), pool.end()]);
  console.log(JSON.stringify({ result, state, hasSettings: timeout === '20s', failing }));`;

export const APPLICATION: Files = {
  'package.json': { type: 'module' },
  'ingestion.config.js': CONFIG,
  'main.js': PROGRAM,
};

export const FINDINGS = JSON.stringify({ result: { n: 42 }, state: 'stored', hasSettings: true, failing: [] });
