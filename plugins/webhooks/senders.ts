// The signature schemes of the built-in senders.
import { createSecretKey, hash, type KeyObject } from 'node:crypto';
import { decodeJson } from '../../messages/incoming.ts';
import { fieldsOf } from '../../messages/body.ts';
import { unknownOptions } from '../../runtime/options.ts';
import { isSecret, isStandardSecret, signatureOf, standardKeyOf } from '../../runtime/signatures.ts';
import {
  InvalidSignatureError,
  isSameSignature,
  type SenderWebhook,
  type WebhookEvent,
  type WebhookRequest,
} from './hook.ts';
import { checkArguments, OBJECT, rule } from '../../runtime/arguments.ts';

/** The option that all built-in senders share. */
export interface SenderOptions {
  /**
   * The signing secret. During a rotation, pass `[current, previous]`, where the second may be undefined. Surrounding white space is ignored.
   * Only the web process needs the secret, and it does not start without a usable one.
   */
  secret: string | undefined | readonly (string | undefined)[];
}

/** The options of {@link stripe} and {@link standardWebhooks}, whose signatures include a time. */
export interface TimedSenderOptions extends SenderOptions {
  /**
   * How many seconds the signed time may differ from the local clock.
   * @defaultValue `300`
   */
  tolerance?: number;
}

/** The options of {@link github} and {@link shopify}, which sign only the body. */
export interface UntimedSenderOptions extends SenderOptions {
  /**
   * Where the key comes from that identifies duplicates. `id` uses the header with the delivery's ID. That header is not signed, so a captured
   * request with another ID looks like a new event. `body` uses a hash of the body, which prevents such replays, but merges distinct events
   * that have equal bodies.
   * @defaultValue `'id'`
   */
  keyFrom?: 'id' | 'body';
}

/**
 * Verifies the events of Stripe. The key that identifies duplicates is the event's `id`, and the type for `on` is its `type`. The secret is
 * the endpoint's signing secret, which begins with `whsec_`.
 *
 * @example
 * ```ts
 * import { defineKind } from 'order-ingestion/client';
 * import { stripe } from 'order-ingestion/webhooks';
 *
 * export const payment = defineKind({
 *   name: 'payment',
 *   http: {
 *     path: '/hooks/stripe',
 *     webhook: stripe({ secret: process.env.STRIPE_WEBHOOK_SECRET }),
 *   },
 *   on: { 'invoice.paid': (event, { log }) => log.info({ event }, 'received') },
 * });
 * ```
 */
export const stripe = (options: TimedSenderOptions): SenderWebhook =>
  senderOf('stripe', options, ['tolerance'], (request, secrets) => {
    const parts = headerOf(request, 'stripe-signature').split(',');
    const [time = ''] = withPrefix(parts, 't=');
    checkSignature(withPrefix(parts, 'v1='), secrets, `${time}.`, request, 'hex');
    checkTime(time, options);
    const { id, type } = fieldsOf(request.json());
    return { key: textOf(id) ?? keyOfBody(request), type: textOf(type), json: request.raw };
  });

/**
 * Verifies the events of GitHub, as JSON or as a form. The key is the header `X-GitHub-Delivery`, the type is `X-GitHub-Event`, and the action
 * is the body's `action`. GitHub's `ping` is an ordinary event, so with `handle`, your schema has to accept it.
 *
 * @example
 * ```ts
 * import { defineKind } from 'order-ingestion/client';
 * import { github } from 'order-ingestion/webhooks';
 *
 * export const issue = defineKind({
 *   name: 'issue',
 *   http: {
 *     path: '/hooks/github',
 *     webhook: github({ secret: process.env.GITHUB_WEBHOOK_SECRET }),
 *   },
 *   on: { 'issues.opened': (event, { log }) => log.info({ event }, 'received') },
 * });
 * ```
 */
export const github = (options: UntimedSenderOptions): SenderWebhook =>
  senderOf('github', options, ['keyFrom'], (request, secrets) => {
    checkSignature(withPrefix([headerOf(request, 'x-hub-signature-256')], 'sha256='), secrets, '', request, 'hex');
    // The content type is not signed, so detect the format from the body.
    const field = request.raw.toString('latin1', 0, 8) === 'payload=' ? textOf(request.form()?.payload) : undefined;
    const { action } = fieldsOf(field === undefined ? request.json() : fieldsOf(decodeJson(field)).data);
    return {
      key: keyOf(request, 'x-github-delivery', options),
      type: headerOf(request, 'x-github-event'),
      action: textOf(action),
      json: field ?? request.raw,
    };
  });

/**
 * Verifies the events of Shopify. The key is the header `X-Shopify-Webhook-Id`, the type is `X-Shopify-Topic`, and the action is
 * `Shopify-Action`. The headers may also come without `X-`. IDs that are too large for a JavaScript number arrive as strings, so allow both in
 * your schema.
 *
 * @example
 * ```ts
 * import { defineKind } from 'order-ingestion/client';
 * import { shopify } from 'order-ingestion/webhooks';
 *
 * export const customer = defineKind({
 *   name: 'customer',
 *   http: {
 *     path: '/hooks/shopify',
 *     webhook: shopify({ secret: process.env.SHOPIFY_CLIENT_SECRET }),
 *   },
 *   on: { 'customers/create': (event, { log }) => log.info({ event }, 'received') },
 * });
 * ```
 */
export const shopify = (options: UntimedSenderOptions): SenderWebhook =>
  senderOf('shopify', options, ['keyFrom'], (request, secrets) => {
    const { headers } = request;
    // A request may include both signature headers, so use the topic header to choose the prefix.
    const brand = headers['shopify-topic'] && !headers['x-shopify-topic'] ? 'shopify' : 'x-shopify';
    checkSignature([headerOf(request, `${brand}-hmac-sha256`)], secrets, '', request, 'base64');
    return {
      key: keyOf(request, `${brand}-webhook-id`, options),
      type: headerOf(request, `${brand}-topic`),
      action: textOf(headers['shopify-action']),
      json: request.raw,
    };
  });

/**
 * Verifies the events of any sender that follows Standard Webhooks, including Svix. The key is the header `webhook-id` or `svix-id`, and the
 * type is the body's `type`. The secret is `whsec_` followed by base64.
 *
 * @example
 * ```ts
 * import { defineKind } from 'order-ingestion/client';
 * import { standardWebhooks } from 'order-ingestion/webhooks';
 *
 * export const bounce = defineKind({
 *   name: 'bounce',
 *   http: {
 *     path: '/hooks/mail',
 *     webhook: standardWebhooks({ secret: process.env.MAIL_WEBHOOK_SECRET }),
 *   },
 *   on: { 'email.bounced': (event, { log }) => log.info({ event }, 'received') },
 * });
 * ```
 */
export function standardWebhooks(options: TimedSenderOptions): SenderWebhook {
  const keys = secretsOf(options).map((secret) => standardKeyOf(secret.trim()));
  const read = (request: WebhookRequest): WebhookEvent => {
    const brand = request.headers['webhook-signature'] === undefined && request.headers['svix-id'] ? 'svix' : 'webhook';
    const signatures = withPrefix(headerOf(request, `${brand}-signature`).split(' '), 'v1,');
    const [key, time] = [headerOf(request, `${brand}-id`), headerOf(request, `${brand}-timestamp`)];
    checkSignature(signatures, keys, `${key}.${time}.`, request, 'base64');
    checkTime(time, options);
    return { key, type: textOf(fieldsOf(request.json()).type), json: request.raw };
  };
  return senderOf('standardWebhooks', options, ['tolerance'], read);
}

/** Detects values that cannot be the sender's signing secret. GitHub has no entry because it allows any secret. */
const SECRET_FAULTS: Partial<Record<string, (secret: string) => string | false>> = {
  stripe: (secret) =>
    /^(sk|rk|pk|we)_/.test(secret)
      ? 'a secret is an API key or an ID. Use the signing secret of the endpoint, which begins with whsec_'
      : faultOfCopy(secret),
  shopify: (secret) =>
    /^shp(at|ca|pa|ua)_/.test(secret)
      ? 'a secret is an access token. Use the client secret of the app, or the signing secret in the settings of the store'
      : faultOfCopy(secret),
  standardWebhooks: (secret) =>
    !isStandardSecret(secret) &&
    'a secret is not whsec_ followed by base64. Copy it from the sender, or encode a plain secret as base64',
};

const faultOfCopy = (secret: string): string | false =>
  /["'`,\\]|[^ -~]|^whsec_.* /.test(secret) &&
  'a secret contains quotes, a separator or another character that the sender does not use. Copy it again, and pass several secrets as a list';

function senderOf(
  name: string,
  options: SenderOptions,
  optional: readonly string[],
  read: (request: WebhookRequest, secrets: readonly KeyObject[]) => WebhookEvent,
): SenderWebhook {
  checkArguments(name, { options: [options, rule('an object like { secret }', OBJECT.accepts)] });
  const ownFaults = new Set(secretsOf(options).flatMap((secret) => SECRET_FAULTS[name]?.(secret.trim()) || []));
  const faults = [...faultsOf(options, optional), ...ownFaults].map((fault) => `${name}(): ${fault}`);
  // Accept each secret both trimmed and untrimmed. Stray whitespace usually comes from a file or `echo`, but it may also have been pasted
  // into the sender's settings.
  const forms = new Set(secretsOf(options).flatMap((secret) => [secret.trim(), secret]));
  const secrets = [...forms].map((secret) => createSecretKey(secret, 'utf8'));
  const webhook = (request: WebhookRequest): WebhookEvent => {
    // Report invalid options here too, because the startup check misses them if a user-defined hook wraps this one.
    if (faults.length > 0) throw new TypeError(faults.join('\n'));
    return read(request, secrets);
  };
  return Object.assign(webhook, { faults });
}

const secretsOf = (options: unknown): string[] => [fieldsOf(options).secret].flat().filter(isSecret);

function faultsOf(options: unknown, optional: readonly string[]): string[] {
  const { secret, tolerance = 1, keyFrom = 'id' } = fieldsOf(options);
  const faults = unknownOptions(fieldsOf(options), ['secret', ...optional]);
  if (!isSecret([secret].flat()[0]))
    faults.push(
      "the secret is missing or empty. Pass the sender's signing secret as { secret }, and set the variable that it comes from for the web process",
    );
  if (typeof tolerance !== 'number' || !(tolerance > 0)) faults.push('tolerance must be a number of seconds above 0');
  if (keyFrom !== 'id' && keyFrom !== 'body') faults.push('keyFrom must be "id" or "body"');
  return faults;
}

function headerOf({ headers }: WebhookRequest, name: string): string {
  const value = headers[name];
  if (!value) throw new InvalidSignatureError(`The header ${name} is missing.`);
  return value;
}

/** Returns the parts that start with `prefix`, with the prefix stripped. */
const withPrefix = (parts: readonly string[], prefix: string): string[] =>
  parts.filter((part) => part.startsWith(prefix)).map((part) => part.slice(prefix.length));

/** Computes the HMAC-SHA256 of `head` plus the body for each key. Throws if no signature matches. */
function checkSignature(
  signatures: readonly string[],
  keys: readonly KeyObject[],
  head: string,
  { raw }: WebhookRequest,
  encoding: 'hex' | 'base64',
): void {
  const isValid = keys.some((key) => {
    const expected = signatureOf(key, head, raw, encoding);
    return signatures.some((signature) => isSameSignature(signature, expected));
  });
  if (!isValid) throw new InvalidSignatureError();
}

/** `time` is a Unix timestamp in seconds. */
function checkTime(time: string, { tolerance = 300 }: TimedSenderOptions): void {
  const age = Math.floor(Date.now() / 1_000) - Number(time);
  if (Math.abs(age) <= tolerance) return;
  throw new InvalidSignatureError(
    `The signed time differs from the receiver's clock by more than ${tolerance} seconds. Sign the request again, or correct the clock.`,
  );
}

const keyOf = (request: WebhookRequest, header: string, { keyFrom }: UntimedSenderOptions): string =>
  keyFrom === 'body' ? keyOfBody(request) : headerOf(request, header);

const keyOfBody = ({ raw }: WebhookRequest): string => `sha256:${hash('sha256', raw, 'hex')}`;

const textOf = (value: unknown): string | undefined => (typeof value === 'string' && value !== '' ? value : undefined);
