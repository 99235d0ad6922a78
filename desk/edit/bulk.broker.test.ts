// Runs the commands against a real broker, and checks what the service receives.
import { randomUUID } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { ConsumeMessage, Options } from 'amqplib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Action, type ChangeOptions, changeLetters } from '../../cli/api-client/changes.ts';
import { exportLetters, listLetters } from '../../cli/api-client/letters.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { type CorrectOptions, editLetters } from '../../cli/desk/correct.ts';
import { countCauses } from '../../db/destination/notifications/problems.ts';
import { inTransaction } from '../../db/pool.ts';
import { deadLettersOf } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { OPERATOR } from '../../test/harness/secret.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { startSystem } from '../system.fixture.ts';

let system: Awaited<ReturnType<typeof startSystem>>;
let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'export-'));
  system = await startSystem(installedBroker(), {
    hasOwnQueues: false,
    kinds: [
      deadLettersOf('billing.dlq', { watch: '0s' }),
      deadLettersOf('long.dlq', { watch: '0s', retries: { attempts: 5, delays: ['1h'] } }),
      deadLettersOf('brief.dlq', { watch: '0s', hide: ['iban'] }),
    ],
  });
});
afterAll(() => Promise.all([system.stop(), rm(folder, { recursive: true })]));

async function run(action: Parameters<typeof runAction>[1]) {
  let notes = '';
  const env = { DESK_OPERATOR_NAME: OPERATOR.name, DESK_OPERATOR_PASSWORD: OPERATOR.password };
  return { ...(await runAction(system.url, action, false, env, (text) => (notes = text))), notes };
}

let queues = 0;

/** Starts a service on a new queue, and resolves once it has rejected all bodies and we have stored them. It then accepts everything. */
async function failIn(deadLetterQueue: string, bodies: readonly (string | Buffer)[], properties: Options.Publish = {}) {
  const queue = `service${(queues += 1)}`;
  await system.declare(queue, deadLetterQueue);
  const service = { rejects: true, accepted: [] as ConsumeMessage[], rejected: 0 };
  await system.channel.consume(queue, (delivery) => {
    if (!delivery) return;
    if (service.rejects) {
      service.rejected += 1;
      system.channel.reject(delivery, false);
    } else {
      service.accepted.push(delivery);
      system.channel.ack(delivery);
    }
  });
  for (const body of bodies) system.channel.publish('events', `to.${queue}`, Buffer.from(body), properties);
  const counts = async () => system.get(`/v0/dead-letters/counts?queue=${queue}`);
  const state = deadLetterQueue === 'long.dlq' ? 'retrying' : 'dead';
  await eventually(async () => expect(await counts()).toMatchObject({ [state]: bodies.length }));
  await eventually(async () => expect(await system.get(`/v0/queue?name=${queue}`)).toMatchObject({ queue }));
  service.rejects = false;
  const { dead_letters: letters } = await system.get(`/v0/dead-letters?queue=${queue}&state=any`);
  return {
    ...{ queue, service, counts },
    ids: (letters as { message_id: string }[]).map((letter) => letter.message_id),
    received: () => service.accepted.map(({ content }) => content.toString()),
    change: (action: Action, options: ChangeOptions = {}) =>
      run((terminal) => changeLetters(terminal, action, [], { queue, wait: true, ...options })),
    edit: (options: CorrectOptions) => run((terminal) => editLetters(terminal, [], { queue, wait: true, ...options })),
    list: (options = {}) => run((terminal) => listLetters(terminal, [], { queue, limit: 20, ...options })),
    exported: async (options = {}) =>
      (await run((terminal) => exportLetters(terminal, [], { queue, ...options }))).text,
  };
}

const numbered = (count: number, field = 'qty') => Array.from({ length: count }, (_, n) => `{"${field}":${n}}`);

/** Makes the retries of a queue due, and resolves once its service has rejected them, and we have read that. */
async function failRetries({ queue, service, ids }: Awaited<ReturnType<typeof failIn>>) {
  service.rejects = true;
  for (const id of ids) await system.post(`/v0/messages/${id}/run`, {});
  const text = 'select distinct cycle from ingestion.messages where died_in = $1';
  await eventually(async () => expect((await system.pool.query(text, [queue])).rows).toEqual([{ cycle: 2 }]));
  service.rejects = false;
}

describe.concurrent('a redrive', () => {
  test('sends the letters in the order in which they died, across its batches', async () => {
    const bodies = numbered(1_200);
    const { change, received } = await failIn('billing.dlq', bodies);
    expect((await change('redrive')).code).toBe(0);
    expect(received()).toEqual(bodies);
  });

  test('with a limit takes the first letters, as its dry run says', async () => {
    const { change, received, counts } = await failIn('billing.dlq', numbered(10));
    expect((await change('redrive', { limit: 3, dryRun: true })).text).toContain('This would redrive 3 letters');
    expect((await change('redrive', { limit: 3 })).text).toContain('3 of 3 sent back');
    expect(received()).toEqual(numbered(3));
    expect(await counts()).toMatchObject({ dead: 7 });
  });
});

describe.concurrent('retrying letters', () => {
  test('are listed and exported on request, and counted otherwise', async () => {
    const { list, exported, queue } = await failIn('long.dlq', numbered(3));
    expect(await list()).toMatchObject({
      text: 'No letter matches.\n',
      notes: expect.stringContaining(
        '0 dead and 3 retrying letters. To select both, use --state dead,retrying.',
      ) as string,
    });
    expect((await list({ state: 'retrying', where: ['body.qty>=1'] })).text.match(/retrying/g)).toHaveLength(2);
    expect((await exported({ state: 'dead_or_retrying' })).match(/"state":"retrying"/g)).toHaveLength(3);
    expect(await system.get(`/v0/dead-letters/groups?queue=${queue}&state=retrying`)).toMatchObject({
      groups: [{ count: 3 }],
    });
  });

  test('are left alone by a change that does not ask for them', async () => {
    const { change, counts } = await failIn('long.dlq', numbered(2));
    await expect(change('discard', { comment: 'why' })).rejects.toThrow('2 retrying letters do');
    expect((await change('redrive', { dryRun: true })).notes).toContain('leaves out 2 retrying letters');
    const some = await change('redrive', { dryRun: true, where: ['body.qty>=1'] });
    expect(some.notes).toContain('leaves out 1 retrying letter.');
    expect(await counts()).toMatchObject({ dead: 0, retrying: 2 });
  });

  test('get no retry after a discard, and are dead after a restore', async () => {
    const { change, counts, ids } = await failIn('long.dlq', numbered(4));
    await change('discard', { state: 'retrying', where: ['body.qty<3'], comment: 'why' });
    expect(await counts()).toMatchObject({ dead: 0, retrying: 1, discarded: 3 });
    const due = `select from ingestion.letter_sends where message_id = any ($1) and state = 'due'`;
    expect((await system.pool.query(due, [ids])).rowCount).toBe(1);
    await change('restore');
    expect(await counts()).toMatchObject({ dead: 3, retrying: 1, discarded: 0 });
  });

  test('stay in a preview when they fail again, and are then sent once', async () => {
    const incident = await failIn('long.dlq', numbered(3));
    const { text } = await incident.change('redrive', { state: 'dead_or_retrying', dryRun: true });
    expect(text).toContain('0 are dead and 3 retrying');
    await failRetries(incident);
    const preview = /--preview (\S+)/.exec(text)?.[1] ?? '';
    expect((await incident.change('redrive', { state: 'dead_or_retrying', preview })).code).toBe(0);
    expect(incident.received()).toEqual(numbered(3));
    expect(await incident.counts()).toMatchObject({ dead: 0, retrying: 0 });
  });

  test('only count for notifications once the operation that has ended their retries stands still', async () => {
    const { queue } = await failIn('long.dlq', numbered(30));
    const countNotified = async () => {
      const filter = { kinds: undefined, queues: [queue], tracked: [] };
      const { counts } = await inTransaction(system.pool, (client) => countCauses(client, 'channel', filter));
      return counts.flatMap(({ kinds }) => kinds.map(({ count }) => count));
    };
    const selection = { filter: { queue, state: 'retrying' } };
    const { id } = await system.post('/v0/dead-letters/redrive', { selection, canary: {} });
    expect(await countNotified()).toEqual([]);
    await system.post(`/v0/operations/${String(id)}/pause`, {});
    expect((await countNotified())[0]).toBeGreaterThan(15);
  });

  test('can be edited by their ID', async () => {
    const { ids, received } = await failIn('long.dlq', numbered(1));
    await system.post(`/v0/dead-letters/${ids[0]}/edit`, { cycle: 1, changes: { text: '{"quantity":0}' } });
    await eventually(() => expect(received()).toEqual(['{"quantity":0}']));
  });
});

describe.concurrent('a condition on a field that no letter has', () => {
  test('is answered with a hint', async () => {
    const { list, change, received } = await failIn('billing.dlq', numbered(2));
    const where = ['body.amount:missing'];
    expect((await list({ where })).notes).toContain('No letter shows the field "body.amount"');
    expect((await change('redrive', { where })).code).toBe(0);
    expect(received()).toHaveLength(2);
  });

  test('changes nothing without a preview if it looks like a misspelling', async () => {
    const { change, counts } = await failIn('billing.dlq', numbered(2, 'email'));
    const asked = { where: ['body.emial:missing'], comment: 'why' };
    await expect(change('discard', asked)).rejects.toThrow('The nearest one is "body.email". Nothing was changed');
    expect(await counts()).toMatchObject({ dead: 2 });
    const preview = /--preview (\S+)/.exec((await change('discard', { ...asked, dryRun: true })).text)?.[1] ?? '';
    await change('discard', { ...asked, preview });
    expect(await counts()).toMatchObject({ discarded: 2 });
  });
});

describe.concurrent('an edit by rules', () => {
  const rename = ['body.qty=body.quantity'];

  test('asks in its dry run about a field that seems misspelled, but not about a new one', async () => {
    const { edit } = await failIn('billing.dlq', numbered(2, 'currency'));
    const notesOn = async (rule: string) => (await edit({ set: [rule], dryRun: true })).notes;
    expect(await notesOn('body.curency=CHF')).toContain('lack the field "body.curency". Did you mean "body.currency"?');
    expect(await notesOn('body.country=CH')).not.toContain('Did you mean');
    expect(await notesOn('body.currency=7')).not.toContain('Did you mean');
  });

  test('corrects retrying letters behind a canary, and keeps the originals', async () => {
    const { edit, received, ids } = await failIn('long.dlq', numbered(11));
    const asked = { state: 'dead_or_retrying' as const, where: ['body.qty:present'], rename };
    const { text } = await edit({ ...asked, dryRun: true });
    expect(text).toMatch(/body\.qty: 0 -> \(missing\)\n\s+body\.quantity: \(missing\) -> 0/);
    expect(received()).toEqual([]);
    expect(await edit({ ...asked, canary: 0 })).toMatchObject({
      code: 0,
      text: expect.stringContaining('11 of 11') as string,
    });
    expect(received()).toEqual(numbered(11, 'quantity'));
    expect(await system.get(`/v0/dead-letters/${ids[0]}`)).toMatchObject({
      history: [
        {
          action: 'edited',
          body_before: expect.stringContaining('"qty"') as string,
          body_after: expect.stringContaining('"quantity"') as string,
        },
      ],
    });
  });

  test('keeps all other bytes, and compresses a body again', async () => {
    const text = (currency: string) => `{ "id": 9007199254740993123,\n  "currency" : "${currency}", "price": 1.50 }`;
    const properties = { contentEncoding: 'gzip', headers: { 'x-test': true, tenant: 'acme' } };
    const { edit, service } = await failIn('billing.dlq', [gzipSync(text('SFR'))], properties);
    await edit({ set: ['body.currency=CHF'], unset: ['header.x-test'] });
    const [{ content, properties: arrived }] = service.accepted as [ConsumeMessage];
    expect(gunzipSync(content).toString()).toBe(text('CHF'));
    expect(Object.keys(arrived.headers ?? {})).toEqual(['tenant', 'x-ingestion-letter']);
  });

  test('leaves the letters to which it does not apply dead, says why, and does not stop its canary for them', async () => {
    const { edit, list, received, counts } = await failIn('billing.dlq', [
      'text',
      '{}',
      '{"qty":1}',
      '{}',
      '{"qty":2}',
    ]);
    expect((await edit({ rename, dryRun: true })).text).toContain('5 letters, of which 3 would stay dead');
    const { code, text } = await edit({ rename, canary: 0 });
    expect([code, text]).toEqual([1, expect.stringContaining('2 of 5 sent back and not seen again, 3 not corrected')]);
    expect(text).toMatch(/NOT CORRECTED: 2 letters stay dead, because .*body\.qty/);
    expect(received()).toEqual(['{"quantity":1}', '{"quantity":2}']);
    expect(await counts()).toMatchObject({ dead: 3 });
    expect((await list()).text.match(/not corrected: /g)).toHaveLength(3);
  });

  test('changes only the letters of its canary if that stops it, and forgets its values once it is canceled', async () => {
    const { edit, service, queue } = await failIn('billing.dlq', numbered(5));
    service.rejects = true;
    const { text } = await edit({ set: ['body.email=ada@example.com'], canary: 0 });
    expect(text).toContain('STOPPED by the canary');
    expect(await system.get(`/v0/dead-letters/counts?queue=${queue}&where=body.email:present`)).toMatchObject({
      dead: 1,
    });
    const id = /operation\s+(\S+)/.exec(text)?.[1];
    await system.post(`/v0/operations/${id}/cancel`, {});
    const { rows } = await system.pool.query('select rules, changes from ingestion.operations where id = $1', [id]);
    expect(rows).toEqual([{ rules: null, changes: ['set body.email'] }]);
    expect(JSON.stringify(await system.get('/v0/audit'))).not.toContain('ada@');
  });

  test('cannot move a hidden value into view', async () => {
    const { edit, list, received } = await failIn('brief.dlq', ['{"iban":"CH9300762011623852957"}']);
    const { text } = await edit({ rename: ['body.iban=body.account'] });
    expect(text).toContain('body.iban is hidden');
    expect(received()).toEqual([]);
    expect((await list()).text).not.toContain('CH93');
  });
});

describe.concurrent('an edit from a changed export', () => {
  /** Like jq 1.6, this rounds long numbers, and indents its output. */
  const changed = (lines: string, change: (data: Record<string, unknown>) => void) =>
    lines
      .trim()
      .split('\n')
      .map((line) => {
        const letter = JSON.parse(line) as { body: { data: Record<string, unknown> } };
        change(letter.body.data);
        return `${JSON.stringify(letter, null, 2)}\n`;
      })
      .join('');

  async function editFrom(text: string, options: CorrectOptions = {}) {
    const from = join(folder, randomUUID());
    await writeFile(from, text);
    return run((terminal) => editLetters(terminal, [], { from, wait: true, ...options }));
  }

  const body = (currency: string) => `{"id":9007199254740993123, "currency":"${currency}", "price":1.50}`;
  const toFrancs = (data: Record<string, unknown>) => {
    if (data.currency === 'SFR') data.currency = 'CHF';
  };

  test('applies only what has changed, and leaves no upload behind', async () => {
    const { exported, received, counts, ids } = await failIn('billing.dlq', [body('SFR'), body('EUR')]);
    const file = changed(await exported(), toFrancs);
    const { code, notes } = await editFrom(file);
    expect([code, notes]).toEqual([0, expect.stringContaining('leaves out 1 line without a change')]);
    expect(received()).toEqual([body('CHF')]);
    expect(await counts()).toMatchObject({ dead: 1 });
    const uploaded = 'select from ingestion.uploaded_edits where message_id = any ($1)';
    expect((await system.pool.query(uploaded, [ids])).rowCount).toBe(0);
    await expect(editFrom(file)).rejects.toThrow('None of the changed letters is dead or retrying');
  });

  test('corrects compressed bodies, also if their lines need several requests', async () => {
    const text = (currency: string) => body(currency).replace('{', `{"note":"${'x'.repeat(200_000)}", `);
    const bodies = Array.from({ length: 7 }, () => gzipSync(text('SFR')));
    const { exported, service } = await failIn('billing.dlq', bodies, { contentEncoding: 'gzip' });
    expect((await editFrom(changed(await exported(), toFrancs))).code).toBe(0);
    expect(service.accepted.map(({ content }) => gunzipSync(content).toString())).toEqual(Array(7).fill(text('CHF')));
  });

  test('applies to letters that have failed another retry since the export', async () => {
    const incident = await failIn('long.dlq', [body('SFR')], { headers: { tenant: 'acme' } });
    const file = changed(await incident.exported({ state: 'retrying' }), toFrancs);
    await failRetries(incident);
    expect((await editFrom(file.replace('"acme"', '"globex"'))).code).toBe(0);
    expect(incident.received()).toEqual([body('CHF')]);
    expect(incident.service.accepted[0]?.properties.headers).toMatchObject({ tenant: 'globex' });
  });

  test('does not undo an edit that came after the export', async () => {
    const { exported, edit, service } = await failIn('billing.dlq', [body('SFR')]);
    const file = changed(await exported(), toFrancs);
    service.rejects = true;
    await edit({ set: ['body.price=2'] });
    expect((await editFrom(file)).text).toContain('it has been edited since its export');
    expect(service.rejected).toBe(2);
  });
});
