// A webhook is a function that verifies a request and extracts its event.
import { timingSafeEqual } from 'node:crypto';
import type { Bytes } from '../../messages/bytes.ts';
import type { HttpRoute } from '../../messages/message-kind.ts';
import { checkArguments, rule } from '../../runtime/arguments.ts';
import { recognizeAcrossCopies } from '../../runtime/copies.ts';

declare module '../../messages/message-kind.ts' {
  interface HttpRoute {
    /**
     * Makes the route a webhook, and decides which requests are genuine. Pass a built-in sender from `order-ingestion/webhooks`, such as
     * `stripe({ secret })`, or your own function. It cannot be combined with `role`, `answer`, `complete` or `hasFailed`.
     *
     * The sender gets status 200 once the event is in your database, and also for a duplicate or a type that `on` ignores. An event with
     * invalid data is accepted, and becomes a dead letter.
     */
    webhook?: Webhook;
    /**
     * The largest body that a webhook accepts, in bytes, up to 32 MiB. A larger one gets status 413.
     *
     * @defaultValue 5 MiB
     */
    bodyLimit?: number;
  }
}

/** An incoming webhook request. Treat it as untrusted until the signature has been verified. */
export interface WebhookRequest {
  /** The body, exactly as it arrived. */
  raw: Bytes;
  /** Header names are lowercase. */
  headers: Readonly<Record<string, string | undefined>>;
  /** `POST`, or `GET` or `HEAD` for a handshake. */
  method: string;
  /** The raw path and query string. */
  url: string;
  /** The parameters of the query string. */
  query: URLSearchParams;
  /** Parses the body as JSON. Numbers that JavaScript would round become strings. Returns undefined for invalid JSON. */
  json: () => unknown;
  /** Parses the body as URL-encoded form data. Repeated fields become arrays. Returns undefined if the body is not a valid UTF-8 form. */
  form: () => Record<string, string | string[] | undefined> | undefined;
}

/** What a {@link Webhook} function returns for a genuine request. */
export interface WebhookEvent {
  /**
   * The sender's ID of the event. Requests with the same key create one job, whatever their bodies, until `keep` deletes that job.
   *
   * @defaultValue Each request creates a job.
   */
  key?: string | number | undefined;
  /** The event type. It selects a handler from the kind's `on` option. */
  type?: string | undefined;
  /** The event's subtype. A handler registered for `type.action` takes precedence over one for the type alone. */
  action?: string | undefined;
  /**
   * The job's data.
   *
   * @defaultValue The body, parsed as JSON or as a form. A body that cannot be parsed becomes a dead letter.
   */
  data?: unknown;
  /** An alternative to `data` for a payload that is unparsed JSON, such as a form field. Invalid JSON becomes a dead letter. */
  json?: string | Bytes | undefined;
  /**
   * The headers that are stored with the job.
   *
   * @defaultValue All headers, except those whose names suggest a credential or a signature.
   */
  headers?: Readonly<Record<string, string | undefined>> | undefined;
  /**
   * The response that the sender gets once the job is in your database.
   *
   * @defaultValue Status 200.
   */
  response?: Response | undefined;
}

/**
 * A function that verifies a webhook request and returns its event. To answer without creating a job, as for a handshake, return a
 * `Response`. To refuse the request with status 401, throw an `InvalidSignatureError`. Any other error is logged, and the sender gets
 * status 500.
 *
 * @example
 * ```ts
 * import { InvalidSignatureError, isSameSignature, type Webhook } from 'order-ingestion/webhooks';
 *
 * export const webhook: Webhook = ({ headers }) => {
 *   if (!isSameSignature(headers['x-token'], process.env.HOOK_TOKEN))
 *     throw new InvalidSignatureError();
 *   return { key: headers['x-event-id'], type: headers['x-event-type'] };
 * };
 * ```
 */
export type Webhook = (request: WebhookRequest) => WebhookEvent | Response | Promise<WebhookEvent | Response>;

/** The {@link Webhook} that a built-in sender returns. It accepts only `POST` requests. You can call it from a function of your own. */
export interface SenderWebhook {
  (request: WebhookRequest): WebhookEvent;
  /**
   * The mistakes in its options, such as a missing secret. They keep only the web process from starting. If a function of your own calls the
   * sender, the web process starts, and each call throws.
   */
  readonly faults: readonly string[];
}

export const isOfSender = (webhook: Webhook): webhook is SenderWebhook => 'faults' in webhook;

/**
 * Throw this from your own {@link Webhook} to refuse a request with the status 401. The sender sees the error's message, so do not include a
 * secret or the expected signature.
 *
 * @example
 * ```ts
 * import { InvalidSignatureError, isSameSignature, type Webhook } from 'order-ingestion/webhooks';
 *
 * const withToken: Webhook = ({ headers }) => {
 *   if (!isSameSignature(headers['x-token'], process.env.HOOK_TOKEN))
 *     throw new InvalidSignatureError('The token is wrong.');
 *   return { key: headers['x-event-id'] };
 * };
 * ```
 */
export class InvalidSignatureError extends Error {
  readonly code = 'INVALID_SIGNATURE';
  override readonly name = 'InvalidSignatureError';
  constructor(message = 'The signature does not match. Check that the sender and the receiver have the same secret.') {
    super(message);
  }
}
recognizeAcrossCopies(InvalidSignatureError, 'InvalidSignatureError');

/**
 * Compares two signatures in constant time, even if their lengths differ. A missing or empty string matches nothing.
 *
 * @example
 * ```ts
 * import { createHmac } from 'node:crypto';
 * import { InvalidSignatureError, isSameSignature, type Webhook } from 'order-ingestion/webhooks';
 *
 * const signed: Webhook = ({ raw, headers }) => {
 *   const secret = process.env.HOOK_SECRET;
 *   if (!secret) throw new Error('HOOK_SECRET is not set');
 *   const expected = createHmac('sha256', secret).update(raw).digest('hex');
 *   if (!isSameSignature(headers['x-signature'], expected)) throw new InvalidSignatureError();
 *   return { key: headers['x-event-id'] };
 * };
 * ```
 */
export function isSameSignature(given: string | null | undefined, expected: string | undefined): boolean {
  if (!given || !expected) return false;
  checkArguments('isSameSignature', { given: [given, SIGNATURE], expected: [expected, SIGNATURE] });
  const [theirs, ours] = [Buffer.from(given), Buffer.from(expected)];
  const hasSameLength = theirs.length === ours.length;
  return timingSafeEqual(hasSameLength ? theirs : ours, ours) && hasSameLength;
}

/** Whether a route is a webhook. Even `webhook: undefined` counts, because treating it as an ordinary route would accept requests from anyone. */
export const isWebhook = (http: Partial<HttpRoute> | undefined): http is HttpRoute => 'webhook' in Object(http);

/** Also accepts the other values that `Buffer.from` takes. */
const SIGNATURE = rule('a string', (value) => ['length', 'byteLength'].some((size) => size in Object(value)));
