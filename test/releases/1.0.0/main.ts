import { runConsumer } from '../../../consumer/process.ts';
import type { Handler } from '../../../messages/kind.ts';
import { KINDS } from '../../../messages/kinds.ts';
import { order } from '../../../messages/order/kind.ts';
import type { OrderMessage } from '../../../messages/order/message.ts';
import { shopOrders } from './shop-orders.ts';

// A consumer with a custom handler.
// Read at startup, so that an invalid URL stops the process instead of failing every order.
const shop = shopOrders(new URL(process.env.SECURITY_CHECK_URL ?? 'http://127.0.0.1:8090/checks'));

/** Checks the shop's orders. Those of all other systems use the default handler. */
const handle: Handler<OrderMessage> = (message, context) =>
  message.origin.system === 'shop' ? shop(message, context) : order.handle(message, context);

// The other kinds of messages do not change.
await runConsumer(process.env, new Map(KINDS).set(order.name, { ...order, handle }));
