// A webhook is a function that checks a request and says which event it contains.
import { timingSafeEqual } from 'node:crypto';
import type { Bytes } from '../../messages/bytes.ts';

declare module '../../messages/message-kind.ts' {
  interface HttpRoute {
    /** Makes the route a webhook: a sender from `order-ingestion/webhooks`, or your own function. It decides which requests are stored. */
    webhook?: Webhook;
    /** The size of the largest body that a webhook accepts, in bytes. By default 5 MiB, and at most 32 MiB. */
    bodyLimit?: number;
  }
}

/** A request to the path of a webhook. Nothing in it can be trusted until its signature has been checked. */
export interface WebhookRequest {
  /** The body, exactly as it arrived. */
  raw: Bytes;
  /** The names are in lower case. */
  headers: Readonly<Record<string, string | undefined>>;
  /** `POST`, or `GET` or `HEAD` for a handshake. */
  method: string;
  /** The path and the query string, as they arrived. */
  url: string;
  query: URLSearchParams;
  /** Parses the body as JSON. Numbers that JavaScript would round become strings. Returns undefined if it is not JSON. */
  json: () => unknown;
  /** Parses the body as a form. A repeated field becomes a list. Returns undefined if it is not a form in UTF-8. */
  form: () => Record<string, string | string[] | undefined> | undefined;
}

export interface WebhookEvent {
  /** The sender's ID of the event. Requests with the same key are one message. Without a key, each request is a new message. */
  key?: string | number | undefined;
  /** Selects the handler in `on`. */
  type?: string | undefined;
  /** A subtype. `on` tries `type.action` before `type`. */
  action?: string | undefined;
  /** The payload. By default, it is the body, as JSON or as a form. A body that is neither becomes a dead letter. */
  data?: unknown;
  /** Instead of `data`: the payload as JSON text, such as a field of a form. Invalid JSON becomes a dead letter. */
  json?: string | Bytes | undefined;
  /** The headers to store with the message. By default, all whose names do not suggest a credential or a signature. */
  headers?: Readonly<Record<string, string | undefined>> | undefined;
  /** Replaces the default response, once the message is durable. */
  response?: Response | undefined;
}

/**
 * Checks a request and returns its event. It may return a `Response` instead, for example to a handshake, and then nothing is stored. It
 * throws an `InvalidSignatureError` to refuse the request with 401. Any other error counts as a bug: it is logged, and the sender gets 500.
 */
export type Webhook = (request: WebhookRequest) => WebhookEvent | Response | Promise<WebhookEvent | Response>;

/** The webhook of a built-in sender. It only takes `POST` requests. */
export interface SenderWebhook {
  (request: WebhookRequest): WebhookEvent;
  /** Mistakes in its options. The web process does not start with them, but other processes do, because they need no secret. */
  readonly faults: readonly string[];
}

export const isOfSender = (webhook: Webhook): webhook is SenderWebhook => 'faults' in webhook;

/** Refuses a request with 401. The sender sees the message, so it must not contain a secret or the expected signature. */
export class InvalidSignatureError extends Error {
  readonly code = 'INVALID_SIGNATURE';
  override readonly name = 'InvalidSignatureError';
  constructor(message = 'The signature does not match. Check that the sender and the receiver have the same secret.') {
    super(message);
  }
}

/** Compares in constant time, even if the lengths differ. A missing or empty string matches nothing. */
export function isSameSignature(given: string | null | undefined, expected: string | undefined): boolean {
  if (!given || !expected) return false;
  const [theirs, ours] = [Buffer.from(given), Buffer.from(expected)];
  const hasSameLength = theirs.length === ours.length;
  return timingSafeEqual(hasSameLength ? theirs : ours, ours) && hasSameLength;
}
