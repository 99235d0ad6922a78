// Requests as the senders write them, signed by their own libraries where they have one.
import { createHmac, randomUUID } from 'node:crypto';
import { sign } from '@octokit/webhooks-methods';
import { Webhook } from 'standardwebhooks';
import Stripe from 'stripe';

export const SECRET = `whsec_${Buffer.from('the current secret of the tests').toString('base64')}`;

export interface Signed {
  body: string;
  headers: Record<string, string>;
}

const JSON_TYPE = { 'content-type': 'application/json' };

/** `age` is in seconds. */
export function fromStripe(body: string, { secret = SECRET, age = 0 } = {}): Signed {
  const timestamp = Math.floor(Date.now() / 1_000) - age;
  const signature = Stripe.webhooks.generateTestHeaderString({ payload: body, secret, timestamp });
  return { body, headers: { ...JSON_TYPE, 'stripe-signature': signature } };
}

export function fromStandard(body: string, { secret = SECRET, age = 0, brand = 'webhook' } = {}): Signed {
  const time = Math.floor(Date.now() / 1_000) - age;
  const signature = new Webhook(secret).sign('msg_1', new Date(time * 1_000), body);
  const headers = { [`${brand}-id`]: 'msg_1', [`${brand}-timestamp`]: `${time}`, [`${brand}-signature`]: signature };
  return { body, headers: { ...JSON_TYPE, ...headers } };
}

export async function fromGithub(body: string, { secret = SECRET, event = 'issues' } = {}): Promise<Signed> {
  const headers = { 'x-github-event': event, 'x-github-delivery': randomUUID() };
  return { body, headers: { ...JSON_TYPE, ...headers, 'x-hub-signature-256': await sign(secret, body) } };
}

export function fromShopify(body: string, { secret = SECRET } = {}): Signed {
  const signature = createHmac('sha256', secret).update(body).digest('base64');
  const headers = { 'x-shopify-topic': 'orders/paid', 'x-shopify-webhook-id': randomUUID() };
  return { body, headers: { ...JSON_TYPE, ...headers, 'x-shopify-hmac-sha256': signature } };
}
