// Leaves letters and sends in every state in the desk of `platform.ts`. The name of each message says what happens to it.
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished } from 'vitest';
import { giveLettersBack } from '../../desk/give-back/give-back.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { closeGate } from '../harness/gate.ts';
import { dumpDatabase } from './databases.ts';
import type { Host, RunningDesk } from './desk-system.ts';
import { readDefinitions, takeMessages } from './other-stores.ts';
import { createPlatform, type DumpedLetter, type Platform, readFacts, SERVICES } from './platform.ts';

const SYMFONY_STAMP = 'X-Message-Stamp-Symfony\\Component\\Messenger\\Stamp\\RedeliveryStamp';

/** A virtual host with its services. They reject every message that is not in `accepted`. */
async function openSite(name: string, host: Host) {
  const { channel } = host;
  await channel.assertExchange('events', 'direct');
  for (const queue of SERVICES) {
    await channel.assertQueue(`${queue}.dlq`);
    await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: `${queue}.dlq` });
    await channel.bindQueue(queue, 'events', queue);
  }
  const accepted = new Set<string>();
  const tags = new Map<string, string>();
  for (const queue of SERVICES) {
    const { consumerTag } = await channel.consume(queue, (delivery) => {
      if (!delivery) return;
      if (accepted.has(String(delivery.properties.messageId))) channel.ack(delivery);
      else channel.reject(delivery, false);
    });
    tags.set(queue, consumerTag);
  }
  const ids = new Map<string, string>();
  return {
    ...host,
    name,
    accepted,
    ids,
    stopService: (queue: string) => channel.cancel(tags.get(queue) ?? ''),
    /** Waits for a letter like `untilLetter`, and adds it to the dump's list. */
    async note(letter: string, state: string) {
      const id = await host.untilLetter(letter, state);
      ids.set(letter, id);
      return id;
    },
  };
}
type Site = Awaited<ReturnType<typeof openSite>>;

async function untilLastRetry(site: Site, name: string): Promise<string> {
  await eventually(async () => expect(await site.lettersOf(name), name).toMatchObject([{ cycle: 2 }]));
  return site.note(name, 'retrying');
}

async function runNow(desk: RunningDesk, id: string): Promise<void> {
  expect(await desk.ask(`/v0/messages/${id}/run`, {})).toMatchObject({ status: 200 });
}

/** Lets a message die in a queue without retries. */
async function kill(site: Site, queue: string, name: string): Promise<string> {
  await site.publish(queue, name);
  return site.note(name, 'dead');
}

const untilSend = (desk: RunningDesk, id: string, state: string) =>
  eventually(async () => expect((await readFacts(desk, id)).sends.at(-1)).toMatchObject({ state }));

/** Redrives a new dead letter, which its service then accepts. */
async function sendBack(desk: RunningDesk, site: Site, queue: string, name: string): Promise<string> {
  const id = await kill(site, queue, name);
  site.accepted.add(name);
  await desk.operate('redrive', id);
  return id;
}

async function leaveFinishedLetters(desk: RunningDesk, site: Site): Promise<void> {
  await site.note('taken-back', 'dead');

  for (const name of ['retrying', 'dead']) await site.publish('billing', name);
  await untilLastRetry(site, 'retrying');
  await runNow(desk, await untilLastRetry(site, 'dead'));
  await site.note('dead', 'dead');

  await sendBack(desk, site, 'mail', 'stored');
  await site.note('stored', 'stored');

  await desk.operate('discard', await kill(site, 'mail', 'discarded'));
  await site.note('discarded', 'discarded');

  const erasure = {
    selection: { message_ids: [await kill(site, 'mail', 'erased')] },
    reason: 'the customer has asked',
  };
  expect(await desk.ask('/v0/erasures', erasure)).toMatchObject({ status: 200 });

  const edited = await kill(site, 'mail', 'edited');
  const edit = { changes: { text: '{"name":"corrected"}' }, cycle: (await site.lettersOf('edited'))[0]?.cycle };
  expect(await desk.ask(`/v0/dead-letters/${edited}/edit`, edit)).toMatchObject({ status: 202 });
  await untilSend(desk, edited, 'died_again');

  const redirected = await kill(site, 'mail', 'redirected');
  await desk.operate('redrive', redirected, { to: 'refunds' });
  await untilSend(desk, redirected, 'died_again');

  const notSent = await kill(site, 'retired', 'not-sent');
  await site.channel.deleteQueue('retired');
  await desk.operate('redrive', notSent);
  await untilSend(desk, notSent, 'not_sent');
}

async function leaveUnusualLetters(site: Site): Promise<void> {
  const { channel } = site;
  const packed = { messageId: 'packed', contentType: 'application/json', contentEncoding: 'gzip', priority: 3 };
  channel.publish('events', 'mail', gzipSync('{"name":"packed","amount":149.90}'), packed);
  const binary = { messageId: 'binary', headers: { tenant: 'acme', key: Buffer.from([0, 255]), tries: [1, 2] } };
  channel.publish('events', 'mail', Buffer.from([0, 1, 128, 254, 255]), binary);
  const failure = { 'x-error': 'Error: the card 4711 was declined', 'x-original-queue': 'mail' };
  channel.sendToQueue('mail.dlq', Buffer.from('{"name":"parked"}'), { messageId: 'parked', headers: failure });
  for (const name of ['packed', 'binary', 'parked']) await site.note(name, 'dead');

  await site.publish('mail', 'symfony', { headers: { [SYMFONY_STAMP]: '[{"retryCount":3}]' } });
  await site.note('symfony', 'dead');
}

/** Replaces a service with one that takes a single message, and never finishes it. */
async function stall(site: Site, queue: string) {
  await site.stopService(queue);
  const channel = await site.connection.createChannel();
  await channel.prefetch(1);
  await channel.consume(queue, () => undefined);
  return channel;
}

/** Resolves with a function that stops the stalled services, which returns their messages to their queues. */
async function leaveOpenSends(desk: RunningDesk, site: Site): Promise<() => Promise<unknown>> {
  const unknown = await sendBack(desk, site, 'audit', 'unknown');
  await untilSend(desk, unknown, 'watching');
  await site.channel.deleteQueue('audit.dlq');
  await untilSend(desk, unknown, 'unknown');
  await site.channel.assertQueue('audit.dlq');

  await site.publish('stopped', 'due');
  const due = await untilLastRetry(site, 'due');
  await site.stopService('stopped');
  await runNow(desk, due);

  const queued = await kill(site, 'busy', 'queued');
  const busy = await stall(site, 'busy');
  await site.publish('busy', 'live');
  await desk.operate('redrive', queued);
  await untilSend(desk, queued, 'queued');

  // The operation is still running, because its second letter waits for the first.
  const canaries = [await kill(site, 'slow', 'canary-1'), await kill(site, 'slow', 'canary-2')];
  const slow = await stall(site, 'slow');
  await desk.operate('redrive', canaries, { canary: {} });
  await Promise.any(canaries.map((id) => untilSend(desk, id, 'delivered')));

  await untilSend(desk, await sendBack(desk, site, 'mail', 'watching'), 'watching');
  return () => Promise.all([busy.close(), slow.close()]);
}

/** Giving back affects every dead letter, so it comes first. */
async function giveBack(platform: Platform, sites: readonly Site[]): Promise<void> {
  const desk = await platform.start();
  for (const site of sites) await Promise.all([kill(site, 'refunds', 'returned'), kill(site, 'mail', 'taken-back')]);
  await desk.stop();
  const virtualHosts = sites.map(({ vhost }) => vhost.name);
  const options = { databaseUrl: platform.url, virtualHosts, confirm: () => Promise.resolve(true) };
  expect(await giveLettersBack(platform.env, options)).toMatchObject({ left: [] });
  for (const { channel } of sites) expect(await channel.purgeQueue('refunds.dlq')).toEqual({ messageCount: 1 });
}

async function withoutGate(dump: string): Promise<string> {
  const { url, drop } = await createDatabase();
  onTestFinished(drop);
  await queryOnce(url, dump.replace(/^CREATE TRIGGER gate [^;]+;/m, ''));
  await queryOnce(url, 'drop function public.gate; drop sequence public.gate_reached, public.gate_opened');
  return dumpDatabase(url);
}

/** The database is dumped in the middle of a send, so the dump is what a crash leaves behind. */
export async function dumpPlatform(release: string) {
  const platform = await createPlatform(release);
  onTestFinished(platform.remove);
  const sites = await Promise.all([...platform.hosts].map(([name, host]) => openSite(name, host)));
  const onEachSite = <Result>(work: (site: Site) => Promise<Result>) => Promise.all(sites.map(work));
  await giveBack(platform, sites);

  const hasty = await platform.start({ watch: '0s' });
  await onEachSite((site) => leaveFinishedLetters(hasty, site));
  await onEachSite(leaveUnusualLetters);
  await hasty.stop();

  const desk = await platform.start({ watch: '1m' });
  const stopStalled = await onEachSite((site) => leaveOpenSends(desk, site));
  const confirmation = `update on ingestion.letter_sends for each row when (old.state = 'sending')`;
  const gate = await closeGate(platform.url, confirmation, 'true');
  await onEachSite(async (site) => untilSend(desk, await sendBack(desk, site, 'refunds', 'sending'), 'sending'));

  const letters: DumpedLetter[] = [];
  for (const site of sites)
    for (const [name, id] of site.ids) letters.push({ host: site.name, name, id, facts: await readFacts(desk, id) });
  const destination = await dumpDatabase(platform.url);
  await gate.open();
  await desk.stop();
  for (const stop of stopStalled) await stop();

  const brokers = await onEachSite(async ({ name, vhost }): Promise<[string, object[]]> => {
    return [name, [(await readDefinitions(vhost)) as object, ...(await takeMessages(vhost))]];
  });
  return { destination: await withoutGate(destination), letters, brokers };
}
