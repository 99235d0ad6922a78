// Symfony Messenger's default serializer stores message metadata ("stamps") in the body rather than in headers. A worker drops a failed
// message if its stamps show that it has already been in a failure queue.
import { hash } from 'node:crypto';
import { fieldsOf } from '../../../../messages/body.ts';
import { jsonIn } from '../../../../messages/hide.ts';

const START = String.raw`O:36:\"Symfony\\Component\\Messenger\\Envelope\"`;
const MESSAGE = String.raw`Envelope\0message`;
const FAILURE_KEY =
  /Symfony(?=\\\\Component\\\\Messenger\\\\Stamp\\\\(?:Redelivery|Delay|ErrorDetails|SentToFailureTransport)Stamp\\";a:)/g;

/** Splits a Symfony body into metadata (stamps) and message, as Latin-1. The body is `addslashes(serialize(...))`, in Base64 if it is not UTF-8. */
function splitEnvelope(body: Buffer): { stamps: string; message: string; isBase64: boolean } | undefined {
  const head = body.toString('latin1', 0, 2 * START.length);
  const isBase64 = Buffer.from(head, 'base64').toString().startsWith(START);
  if (!isBase64 && !head.startsWith(START)) return undefined;
  const text = (isBase64 ? Buffer.from(body.toString(), 'base64') : body).toString('latin1');
  const end = text.indexOf(MESSAGE);
  return end < 0 ? undefined : { stamps: text.slice(0, end), message: text.slice(end), isBase64 };
}

/** Strips Symfony's metadata ("stamps"), leaving the part of the body that is stable across failures. Other bodies are returned unchanged. */
export function withoutStamps(body: Buffer): Buffer {
  const envelope = splitEnvelope(body);
  return envelope ? Buffer.from(envelope.message, 'latin1') : body;
}

/**
 * Hides past failures from Symfony workers by renaming the metadata entries ("stamps") that record them. Removing the entries would break
 * PHP's positional references. The new names include a hash of `mark`, so they differ for each redrive.
 */
export function resetStamps(body: Buffer, mark: string): Buffer {
  const envelope = splitEnvelope(body);
  if (!envelope) return body;
  const text = envelope.stamps.replace(FAILURE_KEY, `X${hash('sha256', mark, 'hex').slice(0, 6)}`) + envelope.message;
  return Buffer.from(envelope.isBase64 ? btoa(text) : text, 'latin1');
}

/** Returns the last exception's class and message. Supports both Symfony serializers. */
export function exceptionOf(headers: Readonly<Record<string, unknown>>, body: Buffer | undefined): unknown[] {
  const fields = ['exceptionClass', 'exceptionMessage'];
  const header = headers[String.raw`X-Message-Stamp-Symfony\Component\Messenger\Stamp\ErrorDetailsStamp`];
  if (typeof header === 'string') {
    const last = fieldsOf(Object.values(jsonIn(header) ?? {}).at(-1));
    return fields.map((field) => last[field]);
  }
  const stamps = (body && splitEnvelope(body)?.stamps.replace(/\\(.)/gs, '$1')) ?? '';
  return fields.map((field) => {
    const last = [...stamps.matchAll(new RegExp(`ErrorDetailsStamp0${field}";s:(\\d+):"`, 'g'))].at(-1);
    return (
      last && Buffer.from(stamps.slice(last.index + last[0].length), 'latin1').toString('utf8', 0, Number(last[1]))
    );
  });
}
