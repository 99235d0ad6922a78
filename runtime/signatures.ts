// Signature helpers shared by outgoing and incoming webhooks.
import { createHmac, createSecretKey, type KeyObject } from 'node:crypto';

export const isSecret = (secret: unknown): secret is string => typeof secret === 'string' && secret.trim() !== '';

/** Computes the HMAC-SHA256 of a prefix plus the body. The prefix comes from headers, which Node decodes as Latin-1, so we encode it that way. */
export const signatureOf = (key: KeyObject, head: string, body: Uint8Array, encoding: 'hex' | 'base64'): string =>
  createHmac('sha256', key).update(head, 'latin1').update(body).digest(encoding);

/** Whether a secret is in Standard Webhooks format. Node ignores invalid Base64 characters, so a malformed secret could yield an empty key. */
export const isStandardSecret = (secret: string): boolean => /^(whsec_)?[A-Za-z0-9+/]{2,}={0,2}\s*$/.test(secret);

export const standardKeyOf = (secret: string): KeyObject => createSecretKey(secret.replace(/^whsec_/, ''), 'base64');
