import { setTimeout as sleep } from 'node:timers/promises';
import { despiteOutage } from '../outage.ts';
import { TIMES } from './options.ts';
import type { Stage } from './stage.ts';
import { changeOwners } from './surroundings.ts';

export const LONGER_THAN_A_LEASE = TIMES.lease + 2_000;

/** Each fault resolves when it is over. Those of a round overlap, unless they hit the same process or server. */
export const FAULTS = {
  'kill a consumer': ({ consumers }) => consumers[0].restart('kill'),
  'kill the source': ({ source }) => source.restart('kill'),
  'kill the web process': ({ web }) => web.restart('kill'),
  'kill the broker': ({ rabbitmq }) => rabbitmq.restart('kill'),
  'kill the destination': ({ destination }) => destination.restart('kill'),
  // Delayed messages become due meanwhile.
  'stop all consumers': ({ consumers }) => Promise.all(consumers.map((one) => one.restart('stop', () => sleep(3_000)))),
  'freeze a consumer': ({ consumers }) => consumers[1].freeze(() => sleep(LONGER_THAN_A_LEASE)),
  async 'cut the connections of a consumer'({ proxies }) {
    for (const proxy of proxies) proxy.cut();
    await sleep(3_000);
    for (const proxy of proxies) proxy.restore();
  },
  async 'pause a lane for a deployment'({ desk, consumers, pauses }, lane) {
    await despiteOutage(() => desk('POST', `/v0/lanes/${lane}/pause`));
    const { pid } = await consumers[1].restart('stop');
    await sleep(1_000);
    pauses.push({ lane, pid, until: Date.now() });
    await despiteOutage(() => desk('POST', `/v0/lanes/${lane}/resume`));
  },
  'switch over to the standby': ({ switchOver }) => switchOver(),
  'give the tables a new owner': ({ urls }) =>
    Promise.all([...urls.sources, urls.endput].map((url) => despiteOutage(() => changeOwners(url)))),
  'rotate the user of the broker'({ useNextUser, consumers, source }) {
    useNextUser();
    return Promise.all([consumers[1].restart('stop'), source.restart('stop')]);
  },
} satisfies Record<string, (stage: Stage, lane: string) => Promise<unknown>>;
export type Fault = keyof typeof FAULTS;

export const FAULTS_OF_DESTINATION: readonly Fault[] = ['kill the destination', 'switch over to the standby'];

export const FAULTS_OF_BROKER: readonly Fault[] = [
  'kill the source',
  'kill the broker',
  'rotate the user of the broker',
];
