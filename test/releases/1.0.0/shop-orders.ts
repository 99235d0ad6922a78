import { InvalidMessageError } from '../../../messages/failure.ts';
import type { Handler } from '../../../messages/kind.ts';
import { orderRow } from '../../../messages/order/kind.ts';
import type { OrderMessage } from '../../../messages/order/message.ts';

/** Status codes that mean that the order is invalid. Others, such as 401, 404 or 429, are problems that may be solved later. */
const REFUSALS = [400, 422];

/** Sends each order of the shop to a service and stores its result. */
export function shopOrders(service: URL): Handler<OrderMessage> {
  return async (message, { signal }) => {
    const row = orderRow(message); // throws an InvalidMessageError if the order is invalid
    const answer = await fetch(service, {
      method: 'POST',
      // An attempt may run twice if its process dies. With this key, the service can recognize the second request.
      headers: { 'content-type': 'application/json', 'idempotency-key': message.message_id },
      body: JSON.stringify({ product: row.product, price: row.price }),
      signal, // aborted at HANDLER_TIMEOUT and when the process stops
    });
    // Another attempt would not help, so the order becomes a dead letter immediately.
    if (REFUSALS.includes(answer.status)) {
      throw new InvalidMessageError(`the security check refuses it: ${await answer.text()}`);
    }
    // Any other error is one failed attempt, and the order is retried.
    if (!answer.ok) throw new Error(`the security check answered with ${answer.status}`);
    const { passed } = (await answer.json()) as { passed: boolean };
    return { ...row, security_check: passed }; // the row for table orders
  };
}
