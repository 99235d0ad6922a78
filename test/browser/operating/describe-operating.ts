// A real desk in a project that has jobs, too. Each test declares its own queues, so all tests of a file share one system.
import { randomUUID } from 'node:crypto';
import type { BrowserContextOptions } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { startSystem } from '../../../desk/system.fixture.ts';
import { deadLettersOf, defineKind, Type } from '../../../index.ts';
import { eventually } from '../../harness/eventually.ts';
import { OPERATOR } from '../../harness/secret.ts';
import { installedBroker } from '../../harness/vhosts.ts';
import { fillLogin } from '../desk/parts-of-the-desk.ts';
import { type Chromium, describeInChromium } from '../in-chromium.ts';

/** A second kind reads this dead-letter queue, and watches its letters for an hour. */
export const WATCHED_LONG = 'long.dlq';

async function startDesk(chromium: Chromium, queues: readonly string[]) {
  const system = await startSystem(installedBroker(), {
    hasOwnQueues: false,
    kinds: [
      defineKind({ name: 'report', data: Type.Object({}), handle: () => undefined }),
      deadLettersOf(WATCHED_LONG, { watch: '1h' }),
      deadLettersOf('letters', { patterns: queues.map((queue) => `${queue}.dlq`), watch: '0s' }),
    ],
    async prepare(channel) {
      for (const queue of [...queues, 'long']) {
        await channel.assertQueue(`${queue}.dlq`);
        await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: `${queue}.dlq` });
      }
      return { DESK_READING: 'private', DESK_LOGINS_PER_MINUTE: '1000' };
    },
  });
  const { channel, pool, url } = system;

  /** Starts the service of a queue. It rejects everything until the test sets `isMended`. */
  async function serve(queue: string) {
    const service = { isMended: false, received: [] as string[], stop: () => channel.cancel(consumerTag) };
    const { consumerTag } = await channel.consume(queue, (delivery) => {
      if (!delivery) return;
      service.received.push(delivery.content.toString());
      if (service.isMended) channel.ack(delivery);
      else channel.reject(delivery, false);
    });
    return service;
  }

  return {
    ...system,
    serve,
    /** Lets a new service reject these bodies, and resolves once they are dead letters. */
    async kill(queue: string, bodies: number | readonly string[]) {
      const all =
        typeof bodies === 'number' ? Array.from({ length: bodies }, (_, n) => `{"n":${n},"city":"Bern"}`) : bodies;
      const service = await serve(queue);
      for (const body of all)
        channel.sendToQueue(queue, Buffer.from(body), { contentType: 'application/json', messageId: randomUUID() });
      const text = `select message_id as id from ingestion.messages where died_in = $1 and state = 'dead' order by 1`;
      const ids = await eventually(async () => {
        const { rows } = await pool.query<{ id: string }>(text, [queue]);
        expect(rows).toHaveLength(all.length);
        return rows.map(({ id }) => id);
      });
      service.received.length = 0;
      return { service, ids };
    },
    /** Starts an operation, and resolves with its ID. */
    async start(action: string, command: object) {
      const answer = await system.post(`/v0/dead-letters/${action}`, command);
      expect(answer).toHaveProperty('started_at');
      return String(answer.id);
    },
    untilOperation: (id: string, expected: object) =>
      eventually(async () => expect(await system.get(`/v0/operations/${id}`)).toMatchObject(expected)),
    /** Opens a page as the operator. */
    async open(path: string, options?: BrowserContextOptions) {
      const visit = await chromium.visit(url + path, options);
      await fillLogin(visit.page, OPERATOR.name, OPERATOR.password);
      await visit.page.locator('#login-dialog').waitFor({ state: 'detached' });
      return visit;
    },
  };
}

type Desk = Awaited<ReturnType<typeof startDesk>>;

/** Each of the queues dead-letters to its own queue, such as `billing.dlq`, and one kind reads all of those. */
export function describeOperating(
  what: string,
  queues: readonly string[],
  tests: (desk: () => Desk, chromium: Chromium) => void,
): void {
  describeInChromium(what, (chromium) => {
    let desk: Desk;
    beforeAll(async () => {
      desk = await startDesk(chromium, queues);
    });
    afterEach(() => chromium.closePages());
    afterAll(() => desk.stop());
    tests(() => desk, chromium);
  });
}
