// Finds the queue in which some letters have died, in its broker.
import { conditionOf, type Selection } from '../../db/destination/dead-letters/selection.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { nameInBroker } from '../../messages/virtual-hosts.ts';
import { type BrokerSettings, brokerOf } from '../../rabbitmq/declare.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { type ForeignQueue, sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import type { Surveyor } from '../../rabbitmq/survey.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';

/** Letters of this kind and source have died in this queue, which has its shown name. It is null for jobs. */
export interface Origin {
  kind: string;
  queue: string | null;
  source?: string;
}

export interface ServiceQueue {
  /** The broker's name for it. */
  name: string;
  /** The kind of its letters, which says what to hide and how to decode. */
  kind: AnyKind;
  /** The dead-letter queue of that kind, which has the same broker and virtual host. */
  place: ForeignQueue;
  rabbitmq: BrokerSettings;
  surveyor: Surveyor;
}

export function readOrigins(pool: Pool, selection: Selection): Promise<Origin[]> {
  const { sql, values } = conditionOf(selection, 1);
  return rowsOf(pool, `select distinct kind, died_in as queue, source from ingestion.messages m where ${sql}`, values);
}

/** Returns the queue if all origins agree on one, and otherwise the reason why there is none. */
export function serviceQueueOf(
  origins: readonly Origin[],
  kinds: Kinds,
  env: NodeJS.ProcessEnv,
): ServiceQueue | { reason: string } {
  const [first] = origins;
  if (!first?.queue || origins.some(({ queue }) => queue !== first.queue))
    return { reason: 'these letters have not died in one queue' };
  if (origins.some((one) => one.kind !== first.kind))
    return { reason: 'its letters belong to several kinds. Choose one of them' };
  const kind = kinds.get(first.kind);
  const name = nameInBroker(first.queue, kind);
  if (!kind?.reads || kind.reads.queue.url === '' || name === undefined)
    return { reason: 'the config of this web process does not say which broker has it' };
  const place = kind.reads.queue;
  if (origins.some(({ source }) => source === sourceOfQueue(name, place)))
    return { reason: 'it is a dead-letter queue, and its letters do not say in which queue they have died' };
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  return { name, kind, place, rabbitmq, surveyor: surveyorOf(env, place, rabbitmq) };
}
