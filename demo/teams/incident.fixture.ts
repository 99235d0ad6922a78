// Follows the steps that `make sample-desk` prints, in a demonstration that runs with or without Docker.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { expect } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { call } from '../../test/harness/system.ts';
import { DESK_FOLDER } from './places.ts';

interface Demonstration {
  /** The saved addresses of the running system. */
  settings: NodeJS.ProcessEnv;
  dataFolder: string;
  /** Runs a target of the Makefile, and resolves with its output. */
  make: (target: string) => Promise<string>;
}

/** Expects that every event reaches each of its services once, after a correction, the fix and a redrive. */
export async function resolveIncident({ settings, dataFolder, make }: Demonstration): Promise<void> {
  const [desk, services] = [{ url: settings.TEAMS_DESK_URL ?? '' }, { url: settings.TEAMS_SERVICES_URL ?? '' }];
  expect(await make('sample-desk')).toContain(`Open ${desk.url}, and log in: user ingestion`);
  const { INGESTION_TOKEN: token } = parseEnv(await readFile(join(dataFolder, DESK_FOLDER, 'commands.env'), 'utf8'));
  const get = async (path: string, as = token) => (await call(desk, 'GET', `/v0${path}`, undefined, as)).body;
  const queuesAre = (queues: object[], as = token) =>
    eventually(async () => expect(await get('/queues', as)).toMatchObject({ queues }));
  const groupsOf = async (queue: string) => {
    const { groups } = (await get(`/dead-letters/explanation?queue=${queue}`)) as { groups: { where: string[] }[] };
    return groups.map(({ where }) => where.toSorted().join(' '));
  };

  const billing = { queue: 'billing', dead: 29, retrying: 0 };
  await queuesAre([billing, { queue: 'shipping', dead: 25, retrying: 0 }, { queue: 'mail', dead: 0, retrying: 0 }]);
  await eventually(async () => {
    expect(await groupsOf('billing')).toEqual(['body.currency=SFR', 'header.tenant=acme key=order.refunded']);
    expect(await groupsOf('shipping')).toEqual(['body.address.postal_code:missing']);
  });

  const { password } = new URL(settings.RABBITMQ_URL ?? '');
  const logIn = async (name: string) =>
    ((await call(desk, 'POST', '/v0/login', { name, password })).body as { token: string }).token;
  await queuesAre([billing], await logIn('finance'));

  const operator = await logIn('ingestion');
  const start = async (action: string, body: object) =>
    expect(await call(desk, 'POST', `/v0/dead-letters/${action}`, body, operator)).toMatchObject({ status: 202 });
  const filter = { queue: 'billing', where: ['body.currency=SFR'] };
  await start('edit', { selection: { filter }, set: ['body.currency=CHF'] });
  await eventually(async () => expect(await get('/queue?name=billing')).toMatchObject({ dead: 11, retrying: 0 }));
  await make('fix-services');
  await start('redrive', { selection: { filter: {} } });
  await eventually(async () =>
    expect((await call(services, 'GET', '/')).body).toMatchObject({
      processed: { billing: 120, shipping: 87, mail: 120 },
    }),
  );
}
