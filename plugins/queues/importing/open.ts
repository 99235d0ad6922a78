// Resolves an import's kind and queue.
import { requireBroker } from '../../../config/broker.ts';
import { type AnyKind, hasBroker, type Kinds } from '../../../messages/message-kind.ts';
import { type BrokerConnection, replyCodeOf } from '../../../rabbitmq/connection.ts';
import { brokerOf } from '../../../rabbitmq/declare.ts';
import { describeHazard } from '../../../rabbitmq/hazards/hazard.ts';
import { createSurveyor, type Survey } from '../../../rabbitmq/survey.ts';
import { ConfigurationError, readConfiguration } from '../../../runtime/configuration.ts';
import { reasonOf } from '../../../runtime/errors.ts';
import { suggest } from '../../../runtime/options.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { type Inspection, inspectQueue, managementOfQueue, NO_COUNTS } from '../../../rabbitmq/foreign/inspect.ts';
import {
  brokerUrlOf,
  faultOfQueue,
  type ForeignQueue,
  foreignQueueOf,
  isSameVirtualHost,
  sourceOfQueue,
} from '../../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../../rabbitmq/foreign/reader.ts';
import type { ImportOptions } from './options.ts';

export interface OpenedQueue {
  connection: BrokerConnection;
  kind: AnyKind;
  foreign: ForeignQueue;
  rabbitmq: ReturnType<typeof brokerOf>;
  found: number;
  inspection: Inspection;
  survey: Survey | undefined;
}

/** Rejects with a `ConfigurationError` if the options conflict with the config, or the queue is missing or must not be read. */
export async function withQueue<T>(
  env: NodeJS.ProcessEnv,
  kinds: Kinds,
  options: ImportOptions,
  purpose: 'import' | 'dry run',
  use: (opened: OpenedQueue) => Promise<T>,
): Promise<T> {
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const kind = kindFor(kinds, options);
  if (!kind.sendsBack) requireBroker(kinds, 'import-queue');
  const foreign = { ...queueFor(kind, options), isBrokerless: !hasBroker(kinds) };
  const fault = faultOfQueue(foreign, rabbitmq, kinds);
  if (fault !== undefined) throw new ConfigurationError(fault);
  const home = kind.sendsBack && kind.reads && brokerUrlOf(kind.reads.queue, rabbitmq);
  if (home && !isSameVirtualHost(home, brokerUrlOf(foreign, rabbitmq)))
    throw new ConfigurationError(
      `Kind ${kind.name} would send these dead letters back to another broker or virtual host. Add a deadLettersOf with this url to the config`,
    );
  const connection = await connectTo(foreign, rabbitmq, 'import-queue');
  try {
    const view = await createSurveyor(managementOfQueue(foreign, rabbitmq)).read();
    const inspection = await inspectQueue(connection, foreign, view, {
      purpose,
      mayReadQuorum: options.readQuorum,
    }).catch((error: unknown) => {
      if (replyCodeOf(error) !== 404) throw error;
      const host = decodeURIComponent(new URL(connection.url).pathname.slice(1)) || '/';
      throw new ConfigurationError(
        `There is no queue ${options.queue} in virtual host "${host}". Check its name and --url`,
      );
    });
    const refusal = inspection.hazards.find(({ verdict }) => verdict === 'refuse');
    if (refusal) throw new ConfigurationError(`${options.queue} cannot be imported: ${describeHazard(refusal)}`);
    if (!inspection.counts) throw new ConfigurationError(`Queue ${options.queue} exists, but ${NO_COUNTS}`);
    return await use({
      survey: view.survey,
      connection,
      kind,
      foreign,
      rabbitmq,
      inspection,
      found: inspection.counts.ready,
    });
  } finally {
    await connection.close();
  }
}

function kindFor(kinds: Kinds, { kind: name, as, errorHeader }: ImportOptions): AnyKind {
  const kind = kinds.get(name);
  if (!kind) throw new ConfigurationError(`The config has no kind ${name}. ${suggest(name, [...kinds.keys()])}`);
  if (kind.verbatim ?? kind.identify)
    throw new ConfigurationError(`Kind ${name} only takes the rows of a source. Choose another kind`);
  if (!kind.sendsBack) return kind;
  if (as === 'waiting')
    throw new ConfigurationError(
      `Kind ${name} sends dead letters back when they are redriven. Import them with --as dead`,
    );
  return errorHeader === undefined ? kind : { ...kind, sendsBack: { ...kind.sendsBack, errorHeader } };
}

function queueFor(
  { name, reads, virtualHost }: AnyKind,
  { queue, url = reads?.queue.url, source }: ImportOptions,
): ForeignQueue {
  try {
    const foreign = foreignQueueOf({ queue, source, ...(url !== undefined && { url }) }, name);
    const isOfKind = source === undefined && reads?.queue.name === queue && reads.queue.url === url;
    if (isOfKind) return reads.queue;
    return virtualHost === undefined
      ? foreign
      : { ...foreign, virtualHost, source: sourceOfQueue(source ?? queue, { virtualHost }) };
  } catch (error) {
    throw new ConfigurationError(reasonOf(error));
  }
}
