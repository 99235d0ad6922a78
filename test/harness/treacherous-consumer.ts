import { setTimeout as sleep } from 'node:timers/promises';
import { runConsumer } from '../../consumer/process.ts';
import { kindsOf, type Kind, type Row } from '../../messages/message-kind.ts';
import type { OrderMessage } from '../../plugins/orders/message.ts';
import { order } from '../../plugins/orders/kind.ts';

/** Misbehaves if the product is `DIE`, `THROW LATER`, `RETURN NOTHING`, `NEVER RETURN` or `TAKE <ms>`. */
const treacherous: Kind<OrderMessage> = {
  ...order,
  async handle(message, context) {
    const { product } = message.order;
    if (product === 'DIE') process.kill(process.pid, 'SIGKILL');
    if (product === 'THROW LATER') {
      setTimeout(() => {
        throw new Error('an uncaught error');
      });
    }
    if (product === 'RETURN NOTHING') return undefined as unknown as Row;
    if (product === 'NEVER RETURN' || product === 'THROW LATER') return new Promise(() => undefined);
    if (product.startsWith('TAKE ')) await sleep(Number(product.slice(5)));
    return order.handle(message, context);
  },
};

await runConsumer(process.env, kindsOf(treacherous));
