// Guards the routes that take the ID of one message.
import type { FastifyRequest } from 'fastify';
import { type Pool, rowsOf } from '../../../db/pool.ts';
import type { TeamRole } from '../../../messages/teams.ts';
import type { ApiError } from '../../http/errors.ts';
import type { Guard } from '../access/guard.ts';
import { onDestination } from '../requests.ts';

const QUEUE_OF_LETTER = 'select died_in as queue from ingestion.messages where message_id = $1';

/**
 * Does nothing for a global user. For a member of teams, it rejects with `notFound` unless the message is a letter of theirs, so an ID does
 * not reveal whether it exists.
 */
export async function requireOwnLetter(
  { pool, guard }: { pool: Pool; guard: Guard },
  request: FastifyRequest<{ Params: { message_id: string } }>,
  notFound: (messageId: string) => ApiError,
  role: TeamRole = 'viewer',
): Promise<void> {
  const { member, has } = await guard.accessOf(request, role);
  if (!member) return;
  const messageId = request.params.message_id.toLowerCase();
  const [letter] = await onDestination(() => rowsOf<{ queue: string | null }>(pool, QUEUE_OF_LETTER, [messageId]));
  if (has(letter?.queue)) return;
  if (!letter || !(await guard.accessOf(request)).has(letter.queue)) throw notFound(messageId);
  throw guard.refuse(request, 'You are only a viewer of this message.');
}
