// Runs a webhook on a request and prepares the resulting event for storage.
import { isUtf8 } from 'node:buffer';
import { parse } from 'node:querystring';
import { decodeJson, digitsOf, type Incoming, type Payload } from '../../messages/incoming.ts';
import { fieldsOf } from '../../messages/body.ts';
import { distinctKey } from '../../messages/keys.ts';
import { optionsOf, unknownOptions } from '../../runtime/options.ts';
import type { Webhook, WebhookEvent, WebhookRequest } from './hook.ts';

type Headers = WebhookRequest['headers'];

export interface Accepted {
  event: Pick<Incoming, 'key' | 'payload' | 'bytes' | 'metadata'>;
  response: Response | undefined;
}

/** Resolves with the event, or with the hook's own response. Rejects with the hook's error, or with a `TypeError` for an invalid result. */
export async function runWebhook(
  webhook: Webhook,
  { raw, headers, method, url }: Pick<WebhookRequest, 'raw' | 'headers' | 'method' | 'url'>,
): Promise<Accepted | Response> {
  let decoded: Payload | undefined;
  const asJson = () => (decoded ??= decodeJson(raw));
  const result = await webhook({
    raw,
    headers,
    method,
    url,
    query: new URLSearchParams(/\?(.*)/.exec(url)?.[1]),
    json: () => fieldsOf(asJson()).data,
    form: () => formOf(raw),
  });
  if (result instanceof Response) return result;
  checkEvent(result, raw);

  const { key, type, action, data, json, response } = result;
  const payloadOf = (): Payload => {
    if (data !== undefined) return { data };
    if (json !== undefined) return json === raw ? asJson() : decodeJson(json);
    // Prefer JSON, because curl and other clients default to the form content type even when sending JSON.
    if ('data' in asJson() || !FORM_TYPE.test(headers['content-type'] ?? '')) return asJson();
    const form = formOf(raw);
    return form ? { data: form } : { error: 'the body is not a form in UTF-8' };
  };
  const metadata = { type, action, headers: result.headers ?? withoutCredentials(headers) };
  const name = (typeof key === 'number' ? digitsOf(key, raw) : key) ?? '';
  const inputs = () => [
    FORM_TYPE.test(headers['content-type'] ?? '') ? unescaped(raw.toString('latin1')) : raw,
    unescaped(url),
    ...Object.values(headers).map((value = '') => Buffer.from(value, 'latin1')),
  ];
  return {
    event: { key: distinctKey(name || undefined, inputs), payload: payloadOf(), bytes: raw, metadata },
    response,
  };
}

const FORM_TYPE = /^application\/x-www-form-urlencoded/i;

/** Decodes a percent-encoded string to bytes. */
const unescaped = (text: string): Buffer =>
  Buffer.from(
    text.replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16))),
    'latin1',
  );

function formOf(raw: Buffer): ReturnType<WebhookRequest['form']> {
  if (!isUtf8(raw)) return undefined;
  const text = raw.toString();
  try {
    // Validate first, because `parse` would silently replace escapes that are not valid UTF-8.
    decodeURIComponent(text);
  } catch {
    return undefined;
  }
  return { ...parse(text, '&', '=', { maxKeys: 0 }) };
}

const FIELDS = optionsOf<WebhookEvent>({ key: 1, type: 1, action: 1, data: 1, json: 1, headers: 1, response: 1 });

/** Validates the hook's result at run time. A bad key would merge distinct events, and a bad result may mean that no signature was verified. */
function checkEvent(event: unknown, raw: Buffer): void {
  const wrong = (fault: string) => new TypeError(`the result of the webhook is not valid: ${fault}`);
  if (typeof event === 'function') throw wrong('it is a function. Call the sender, as in stripe({ secret })');
  if (typeof event !== 'object' || event === null || Array.isArray(event))
    throw wrong('return { key, type, data } or a Response, or throw an InvalidSignatureError to refuse the request');
  const [unknown] = unknownOptions(event, FIELDS);
  if (unknown !== undefined) throw wrong(unknown);
  const { key, type, action } = fieldsOf(event);
  if (typeof (key ?? '') !== 'string' && (typeof key !== 'number' || digitsOf(key, raw) === undefined))
    throw wrong(
      'key must be a string, or an integer that was not rounded. Parse the body with json(), which keeps all digits',
    );
  if ([type, action].some((text) => typeof (text ?? '') !== 'string')) throw wrong('type and action must be strings');
}

/** Matches headers that may contain a credential. Deliberately broad, because senders choose their own header names. */
const CREDENTIAL =
  /auth|cookie|sig|hmac|hash|digest|checksum|verif|token|secret|passw|credential|jwt|oidc|(?<!idempotency-)key/;

export function withoutCredentials(headers: Headers): Headers {
  const kept: Record<string, string | undefined> = {};
  for (const name of Object.keys(headers)) if (!CREDENTIAL.test(name)) kept[name] = headers[name];
  return kept;
}
