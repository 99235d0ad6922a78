import Type from 'typebox';
import { readAudit } from '../../../db/destination/access/users.ts';
import { fieldsOf } from '../../../messages/body.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from './guard.ts';
import type { Services } from '../services.ts';
import { readQuotedCauses } from '../dead-letters/quoted-causes.ts';
import { onDestination, pageOf, readCursor } from '../requests.ts';
import { named, Next, PageQuery, Time } from '../schemas.ts';

export const AuditPage = named('AuditPage', {
  entries: Type.Array(
    Type.Object({
      at: Time('When it happened'),
      actor: Type.String({
        description:
          'Name of the user, or such as `token:ci` or `sso:ada@example.com`. Empty if the request was anonymous.',
      }),
      action: Type.String({ description: 'For example login, logout, redrive or refused.' }),
      queues: Type.Optional(
        Type.Array(Type.String(), { description: 'Set if the entry is only about these queues of other programs.' }),
      ),
      cause: Type.Optional(Type.String({ description: 'The text of the cause that the operation has selected.' })),
      detail: Type.Record(Type.String(), Type.Unknown()),
    }),
    { description: 'Newest first.' },
  ),
  next: Next,
});

const schema = {
  tags: ['login'],
  summary: 'Read the audit log of the desk, newest entries first',
  description:
    'Similar refusals within a minute are combined into two entries: the first one, and how many followed (`again`). A member of teams only gets the entries about their queues.',
  querystring: PageQuery,
  response: { 200: AuditPage },
};

/** Returns the ID of the operation that an entry is about, if that has selected a cause. */
function operationWithCause({ detail }: { detail?: unknown }): string | undefined {
  const { operation, filter } = fieldsOf(detail);
  return typeof operation === 'string' && fieldsOf(filter).cause_key ? operation : undefined;
}

export function registerAudit(
  app: HttpServer,
  { pool, guard, masking }: Pick<Services, 'pool' | 'guard' | 'masking'>,
): void {
  app.get('/v0/audit', { onRequest: guard.requireRole('viewer'), config: FOR_TEAMS, schema }, async (request) => {
    const { query } = request;
    const { scope } = await guard.accessOf(request);
    const after = readCursor(query.after, ['number'], (id) => id);
    const rows = await onDestination(() => readAudit(pool, scope, query.limit + 1, after));
    const { page, next } = pageOf(rows, query.limit, ({ id }) => id);
    const ids = page.flatMap((entry) => operationWithCause(entry) ?? []);
    const causes = await onDestination(() => readQuotedCauses({ pool, masking }, ids));
    const entries = page.map(({ at, queues, ...entry }) => {
      const cause = causes.get(operationWithCause(entry) ?? '');
      return { ...entry, at: at.toISOString(), ...(queues && { queues }), ...(cause !== undefined && { cause }) };
    });
    return { entries, next };
  });
}
