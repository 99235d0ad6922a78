import type { FastifyReply, FastifyRequest } from 'fastify';
import type { TeamRole } from '../../../messages/teams.ts';
import { abortedOnClose } from '../requests.ts';
import type { Services } from '../services.ts';
import type { Reader } from './filter.ts';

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
