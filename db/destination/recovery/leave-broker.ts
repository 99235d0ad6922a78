// Lets a destination go back to PostgreSQL alone, unless that would leave messages behind in its broker.
import type pg from 'pg';
import { CodedError } from '../../../runtime/errors.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { type Pool, rowsOf, transactionOn, withClient } from '../../pool.ts';
import { readPrefix } from '../prefix.ts';
import { listBrokerUsers, PRESENCE_TTL } from '../status/presence.ts';
import { examinePairing, LOCK_PAIRING, type Markers, usesBroker } from './pairing.ts';

type Step = 'preview' | 'confirm' | 'close';

/** The broker's side, see rabbitmq/former-broker.ts. Resolves with the reason why the broker cannot be left, if any. */
export type FormerBroker = (request: {
  prefix: string;
  lanes: string[];
  isOurs: (markers: Markers) => Promise<boolean>;
  step: Step;
}) => Promise<string | undefined>;

export class BrokerInUseError extends CodedError {
  constructor(reason: string) {
    super('BROKER_NOT_LEFT', `this destination cannot run with broker: false yet, because ${reason}`);
  }
}

async function takeStep(client: pg.ClientBase, broker: FormerBroker, step: Step): Promise<boolean> {
  if (!(await usesBroker(client))) return false;
  const users = await listBrokerUsers(client);
  if (users.length > 0)
    throw new BrokerInUseError(
      `these processes use RabbitMQ: ${users.join(', ')}. Remove that option, or stop them once the queues are empty. ` +
        `A process that was killed counts for ${PRESENCE_TTL / 1_000} more seconds`,
    );
  const reason = await broker({
    prefix: (await readPrefix(client)) ?? '',
    lanes: (await rowsOf<{ name: string }>(client, 'select name from ingestion.lanes')).map(({ name }) => name),
    async isOurs(markers) {
      const { stored, marking, refusal } = await examinePairing(client, markers);
      return !refusal && marking !== 'other' && !(marking === 'none' && stored?.marker);
    },
    step,
  });
  // Another process may have left the broker in the meantime.
  if (reason !== undefined && (await usesBroker(client))) throw new BrokerInUseError(reason);
  return true;
}

const UNTIE = `
  delete from ingestion.pairing;
  delete from ingestion.rabbitmq_prefix;
  update ingestion.lanes set has_intake = false, intake_lags_until = null where has_intake`;

/** Rejects with a `BrokerInUseError` if the broker is still needed, and resolves with false if there is none. Only `leaves` changes anything. */
export async function checkLeaving(client: pg.ClientBase, broker: FormerBroker, leaves = false): Promise<boolean> {
  // The preview takes no lock, because the broker may not respond.
  if (!(await takeStep(client, broker, 'preview'))) return false;
  return transactionOn(client, async () => {
    await client.query(LOCK_PAIRING);
    if (!(await takeStep(client, broker, leaves ? 'close' : 'confirm'))) return false;
    if (leaves) await client.query(UNTIE);
    return true;
  });
}

/** Unties the destination from its broker. It contacts none if the destination has none. Rejects with a `BrokerInUseError`. */
export async function leaveBroker(pool: Pool, broker: FormerBroker, logger: Logger): Promise<void> {
  if (await withClient(pool, (client) => checkLeaving(client, broker, true)))
    logger.warn('the destination has left RabbitMQ, and runs on PostgreSQL alone');
}
