import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { inject } from 'vitest';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import type { OurProcess } from '../harness/processes.ts';
import { call, createSystem } from '../harness/system.ts';
import { startTcpProxy, through } from '../harness/tcp-proxy.ts';
import { DEAD_LETTER_QUEUE, readQueues } from './checker/queues.ts';
import { isWhole, ORDERS } from './form.ts';
import { despiteOutage } from './outage.ts';
import { watchProgress } from './progress.ts';
import type { Random } from './random.ts';
import type { Rig } from './rig.ts';
import type { TransportName } from './grounds.ts';

/** The share of orders that never succeed. */
const NEGATIVE_SHARE = 0.1;
/** Milliseconds. Long enough for a busy machine. */
const TIMEOUT = 300_000;

/** The settings of every scenario. With this heartbeat, the broker drops an unresponsive process after 6 s. */
const SETTINGS = {
  RETRY_DELAYS: '500ms',
  ATTEMPT_LOG_TTL: '24h',
  RABBITMQ_HEARTBEAT: '3',
  OUTAGE_HOLD: '5s',
  SWEEP_INTERVAL: '1s',
  SWEEP_OVERDUE: '5s',
};

/** The environment that a fault needs. */
export interface Scene {
  /** Also used in the table of bench/README.md. */
  name: string;
  /** Additional settings of the consumers. The table lists them. */
  settings?: Record<string, string>;
  /** Additional settings of the sources. */
  sourceSettings?: Record<string, string>;
  /** Replaces these settings in the short form. */
  short?: Pick<Scene, 'settings'>;
  /** Connects consumers and servers through proxies, so that the fault can disturb the network. */
  proxied?: boolean;
  /** Uses the handler of `treacherous-consumer.ts`. */
  treacherous?: boolean;
  /** Additional rows for the first source, as `[product, price, security_check]`. */
  rows?: readonly (readonly [product: string, price: string, securityCheck: boolean])[];
}

/** Creates a system with two sources, and the functions with which a fault can affect it. */
export async function startRunning(rig: Rig, fault: Scene, transport: TransportName, random: Random) {
  const urls = await rig.renew();
  const { servers } = rig;
  const proxies = fault.proxied
    ? { broker: await startTcpProxy(servers.rabbitmq.port), endput: await startTcpProxy(servers.endput.port) }
    : undefined;
  const clockFile = join(inject('services').folder, `clock-${servers.endput.port}`);
  const stepClock = (milliseconds: number) => writeFile(clockFile, String(milliseconds));
  await stepClock(0);
  const system = createSystem(urls, { ...SETTINGS, CLOCK_SHIFT_FILE: clockFile });
  const consumers: OurProcess[] = [];
  const apis: OurProcess[] = [];
  const settings = {
    RETRY_TRANSPORT: transport,
    ...(proxies && {
      RABBITMQ_URL: through(proxies.broker, urls.rabbitmq),
      DESTINATION_DATABASE_URL: through(proxies.endput, urls.endput),
    }),
    ...(isWhole ? fault : (fault.short ?? fault)).settings,
  };

  const self = {
    ...system,
    servers,
    random,
    apis,
    consumers,
    /** The proxies between consumers and servers. */
    network: () => {
      if (!proxies) throw new Error(`${fault.name} must be proxied`);
      return proxies;
    },
    /** Sets the clock of our processes to this many milliseconds ahead of the real time. */
    stepClock,
    progress: watchProgress({ endput: urls.endput, managementUrl: servers.rabbitmq.managementUrl }, () => consumers),
    /** The number of rows in both sources. */
    rows: 0,
    /** Starts another consumer. If `waits`, resolves when it is ready. */
    async addConsumer(waits = true): Promise<OurProcess> {
      const consumer = await (fault.treacherous
        ? system.startTreacherousConsumer(settings, waits)
        : system.startConsumer(settings, waits));
      consumers.push(consumer);
      return consumer;
    },
    startSource: (index: number): Promise<OurProcess> => system.startSource(index, fault.sourceSettings),
    async startSources(): Promise<void> {
      apis.push(...(await Promise.all([0, 1].map((index) => self.startSource(index)))));
      const insertMadeUp = async (): Promise<void> => {
        const half = ORDERS / apis.length / 2;
        const negative = Math.round(half * NEGATIVE_SHARE);
        for (const api of apis) {
          const inserts = { positive_inserts: half - negative, negative_inserts: negative };
          const { status } = await call(api, 'POST', '/v0/insert-data', inserts);
          if (status !== 201) throw new Error(`insert-data answered ${status}`);
        }
      };
      // The rows of the fault are in the middle.
      await insertMadeUp();
      for (const row of fault.rows ?? []) await self.insertRow(...row);
      await insertMadeUp();
      self.rows += ORDERS;
    },
    /** Inserts a row into the first source. */
    insertRow: async (product: string, price: string, securityCheck: boolean): Promise<void> => {
      const insert = 'insert into orders (product, price, security_check) values ($1, $2, $3)';
      await queryOnce(urls.sources[0] ?? '', insert, [product, price, securityCheck]);
      self.rows += 1;
    },
    /** Publishes orders that fail at every attempt, so that consumers have work even if they have settled everything else. */
    async addWork(orders = 1): Promise<void> {
      for (let n = 0; n < orders; n += 1) await self.insertRow('inserted during a fault', '1.00', false);
      await Promise.all(apis.slice(0, 1).map((api) => self.runSource(api)));
    },
    /** Starts a run of each source. */
    async run(): Promise<void> {
      await Promise.all(apis.map((api) => self.runSource(api)));
    },
    /** Starts a run. If an interrupted run still holds the lease, waits until it expires. */
    runSource: (api: OurProcess): Promise<void> =>
      despiteOutage(async () => {
        const { status } = await call(api, 'POST', '/v0/process/run');
        if (status !== 202) throw new Error(`run answered ${status}`);
      }),
    /** Resolves when every row is published. Starts another run if one has failed. */
    untilPublished: (): Promise<void> =>
      despiteOutage(async () => {
        for (const api of apis) {
          const { body } = await call(api, 'GET', '/v0/process');
          const { state, unpublished } = body as { state: string; unpublished: number };
          if (state === 'running') throw new Error('a run is in progress');
          if (unpublished === 0) continue;
          await call(api, 'POST', '/v0/process/run');
          throw new Error(`${unpublished} rows are unpublished, the run is ${state}`);
        }
      }),
    /** Resolves when `share` of all rows are settled. */
    untilSettled: (share: number): Promise<void> =>
      self.progress.until(Math.max(1, Math.floor(self.rows * share)), TIMEOUT),
    /** Resolves when `count` more rows are settled. */
    untilMoreSettled: (count: number): Promise<void> =>
      self.progress.until(Math.min(self.rows, self.progress.settled() + count), TIMEOUT),
    /** Resolves when every row is stored or dead and every attempt is in the log. */
    async untilDone(): Promise<void> {
      await self.untilPublished();
      await system.untilBalanced(TIMEOUT);
      await eventually(
        async () => {
          // Duplicates of settled messages may still be unacknowledged, wait for their delay, or be in a quarantine.
          const broker = { url: servers.rabbitmq.url, managementUrl: servers.rabbitmq.managementUrl };
          for (const [queue, { ready, unacknowledged }] of Object.entries(await readQueues(broker)))
            if (queue !== DEAD_LETTER_QUEUE && ready + unacknowledged > 0)
              throw new Error(`${queue} has ${ready} ready and ${unacknowledged} unacknowledged messages`);
        },
        TIMEOUT,
        250,
      );
    },
    async stop(): Promise<void> {
      await system.stop();
      await Promise.all([proxies?.broker.close(), proxies?.endput.close()]);
    },
  };
  return self;
}
export type Running = Awaited<ReturnType<typeof startRunning>>;
