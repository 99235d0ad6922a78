import { randomBytes, randomInt, scrypt, type ScryptOptions, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import pLimit from 'p-limit';
import { ApiError } from '../../http/errors.ts';

/** A hash takes 32 MiB and about 0.3 s of CPU time (see OWASP's password storage cheat sheet). Scrypt's N is 2 ** `ln`. */
const COST = { ln: 15, r: 8, p: 3 };
const SALT_BYTES = 16;
const HASH_BYTES = 32;
/** The maximum number of concurrent hashes. Node's four pool threads are also needed for file I/O and DNS lookups. */
const AT_ONCE = 2;
/** Maximum number of queued logins. Any more would wait too long. */
const WAITING = 20;

export const SHORTEST_PASSWORD = 12;

/** Generates a random 128-bit password with no ambiguous characters. */
export function generatePassword(): string {
  const letters = 'abcdefghjkmnpqrstuvwxyz23456789';
  return Array.from({ length: 26 }, () => letters.charAt(randomInt(letters.length))).join('');
}

/** Hashes passwords as `$scrypt$ln=15,r=8,p=3$<salt>$<hash>`. Rejects with an `ApiError` (503) if the queue is full. */
export function createPasswords(cost = COST) {
  const limit = pLimit(AT_ONCE);
  const derive = (password: string, salted: Salted): Promise<Buffer> => {
    if (limit.pendingCount < WAITING) return limit(() => hashOf(password, salted));
    throw new ApiError(503, 'LOGIN_BUSY', 'Too many users are logging in. Try again in a few seconds.');
  };
  // Unknown usernames are checked against this dummy hash, so that they take as long to reject as a wrong password.
  const nobody = { ...cost, salt: randomBytes(SALT_BYTES), hash: randomBytes(HASH_BYTES) };

  return {
    hash: async (password: string): Promise<string> => {
      const { ln, r, p } = cost;
      const salt = randomBytes(SALT_BYTES);
      const hash = await derive(password, { ...cost, salt });
      return `$scrypt$ln=${ln},r=${r},p=${p}$${salt.toString('base64url')}$${hash.toString('base64url')}`;
    },
    /** Whether the password matches the stored hash. Always false if `stored` is undefined. */
    matches: async (password: string, stored: string | undefined): Promise<boolean> => {
      const known = stored === undefined ? nobody : readHash(stored);
      return timingSafeEqual(await derive(password, known), known.hash);
    },
  };
}
export type Passwords = ReturnType<typeof createPasswords>;

type Salted = typeof COST & { salt: Buffer };

function readHash(text: string): Salted & { hash: Buffer } {
  const pattern = /^\$scrypt\$ln=(\d{1,2}),r=(\d{1,2}),p=(\d{1,2})\$([\w-]{16,})\$([\w-]{43})$/;
  const [, ln, r, p, salt, hash] = pattern.exec(text) ?? [];
  if (salt === undefined || hash === undefined) throw new Error('the stored password hash cannot be parsed');
  return {
    ln: Number(ln),
    r: Number(r),
    p: Number(p),
    salt: Buffer.from(salt, 'base64url'),
    hash: Buffer.from(hash, 'base64url'),
  };
}

const scryptOf = promisify<string, Buffer, number, ScryptOptions, Buffer>(scrypt);

/** Normalizes to NFKC, because different keyboards can produce different code points for the same text. */
function hashOf(password: string, { ln, r, p, salt }: Salted): Promise<Buffer> {
  const N = 2 ** ln;
  return scryptOf(password.normalize('NFKC'), salt, HASH_BYTES, { N, r, p, maxmem: 256 * N * r });
}
