import type { FastifyReply, FastifyRequest } from 'fastify';
import type { TeamRole } from '../../../messages/teams.ts';
import { abortedOnClose } from '../requests.ts';
import type { Services } from '../services.ts';
import type { LetterFilter, Reader } from './filter.ts';

/** Gathers what a request needs to select letters. Its selections only have the queues on which the caller has this role. */
export async function readerOf(
  { pool, kinds, guard }: Pick<Services, 'pool' | 'kinds' | 'guard'>,
  request: FastifyRequest,
  reply: FastifyReply,
  role?: TeamRole,
): Promise<Reader> {
  return {
    pool,
    kinds,
    signal: abortedOnClose(reply),
    readsData: await guard.isViewer(request),
    access: await guard.accessOf(request, role),
    readOwnership: guard.readOwnership,
  };
}

/** Like `readerOf`, for a request that only reads. A search may read every letter, so it gets the pool whose statements may take long. */
export function readerFor(
  { q, where }: Pick<LetterFilter, 'q' | 'where'>,
  services: Pick<Services, 'pool' | 'deskPool' | 'kinds' | 'guard'>,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<Reader> {
  const pool = (q ?? where) === undefined ? services.pool : services.deskPool;
  return readerOf({ ...services, pool }, request, reply);
}
