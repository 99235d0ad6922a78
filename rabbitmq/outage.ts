// Tells an outage of the broker from a fault that only affects a queue, a login or the management API.
import { inTime } from '../runtime/abort.ts';
import { reasonOf } from '../runtime/errors.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { type BrokerAccess, BrokerUnavailableError, openConnection } from './connection.ts';
import { CertificateError } from './tls.ts';

/** In milliseconds. */
const TIMEOUT = 3_000;

/** A broker that refuses our certificate, our login or our virtual host is running. */
const isRefusal = (cause: unknown): boolean =>
  cause instanceof CertificateError || /Handshake terminated by server|ConnectionOpenOk/.test(reasonOf(cause));

/** Opens a connection, and closes it again. */
export async function isBrokerRunning(rabbitmq: BrokerAccess, name: string): Promise<boolean> {
  const connecting = openConnection(rabbitmq.url, { ...rabbitmq, name, isForeign: true }).then(
    (connection) => connection.close().then(() => true),
    (error: unknown) => error instanceof BrokerUnavailableError && isRefusal(error.cause),
  );
  return (await inTime(connecting, responseTimeout(TIMEOUT))) ?? false;
}
