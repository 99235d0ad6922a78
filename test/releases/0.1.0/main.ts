import { runConsumer } from '../../../consumer/process.ts';
import type { Handler } from '../../../messages/kind.ts';
import { KINDS } from '../../../messages/kinds.ts';
import { order } from '../../../messages/order/kind.ts';
import type { OrderMessage } from '../../../messages/order/message.ts';
import { shopOrders } from './shop-orders.ts';

// A consumer with a handler of its own.
// Read at start: if it is no URL, the process ends now, instead of failing every order later.
const shop = shopOrders(new URL(process.env.SECURITY_CHECK_URL ?? 'http://127.0.0.1:8090/checks'));

/** Orders of the shop are checked, those of all other systems are handled as before. */
const handle: Handler<OrderMessage> = (message, context) =>
  message.origin.system === 'shop' ? shop(message, context) : order.handle(message, context);

// All other kinds of messages stay as they are.
await runConsumer(process.env, new Map(KINDS).set(order.name, { ...order, handle }));
