// Stores a batch of deliveries from a dead-letter queue, and acknowledges it.
import type { Message } from 'amqplib';
import type { Batch } from '../../messages/inlet.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { type ReadQueue, virtualHostNameOf } from '../../rabbitmq/foreign/queue.ts';
import { type Steps, storingOf } from '../../rabbitmq/foreign/steps.ts';
import type { DeskContext } from '../context.ts';
import type { LetterStoreOptions } from './delivery.ts';
import { storeLetters } from './store.ts';

type Origin = Pick<LetterStoreOptions, 'source' | 'queueName' | 'virtualHost' | 'books'>;

export function createBatchStore({ kind, queue }: ReadQueue, context: DeskContext, steps: Steps) {
  const { policy, rabbitmq } = context.configuration;
  const surveyor = surveyorOf(rabbitmq, queue, rabbitmq);
  const virtualHostName = virtualHostNameOf(queue, rabbitmq);
  return async (batch: Batch<Message>, origin: Origin): Promise<void> => {
    await storeLetters(batch.messages(), {
      ...origin,
      ...storingOf(batch, steps),
      kind,
      virtualHostName,
      survey: surveyor.last().survey,
      pool: context.pool,
      policy,
    });
    await batch.confirm();
    origin.books?.receipts.noteAcknowledgment();
  };
}
