// The parts of webhook signatures that are the same for sending and for receiving.
import { createHmac, createSecretKey, type KeyObject } from 'node:crypto';

export const isSecret = (secret: unknown): secret is string => typeof secret === 'string' && secret.trim() !== '';

/** Computes the HMAC-SHA256 of `head` and the body. Node reads headers as Latin-1, so that encoding restores the bytes of `head`. */
export const signatureOf = (key: KeyObject, head: string, body: Uint8Array, encoding: 'hex' | 'base64'): string =>
  createHmac('sha256', key).update(head, 'latin1').update(body).digest(encoding);

/** Whether a secret has the form of Standard Webhooks. Node skips what is not base64, so any other text could become an empty key. */
export const isStandardSecret = (secret: string): boolean => /^(whsec_)?[A-Za-z0-9+/]{2,}={0,2}\s*$/.test(secret);

export const standardKeyOf = (secret: string): KeyObject => createSecretKey(secret.replace(/^whsec_/, ''), 'base64');
