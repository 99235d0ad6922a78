import type { HttpServer } from '../../apis/http/http-server.ts';
import { MessageParams, PageQuery } from '../../apis/web/schemas.ts';
import { BlockedGroupPage, BlockedMessagePage, HeldGroupPage, ReleasedGroup } from '../../apis/web/scheduler/groups.ts';
import type { MadeUpLogin } from './fake-login.ts';
import type { MadeUpDesk } from './fake-state.ts';

/** The blocked and held groups of a fake desk. Each list has one page. */
export function registerMadeUpLine(app: HttpServer, { line, audit }: MadeUpDesk, login: MadeUpLogin): void {
  const listOf = <Page>(page: Page) => ({ querystring: PageQuery, response: { 200: page } });
  app.get('/v0/blocked-groups', { schema: listOf(BlockedGroupPage) }, () => ({ groups: line.blocked, next: null }));
  app.get('/v0/blocked-groups/:message_id/messages', { schema: listOf(BlockedMessagePage) }, () => ({
    messages: line.behind,
    next: null,
  }));
  app.get('/v0/held-groups', { schema: listOf(HeldGroupPage) }, () => ({ groups: line.held, next: null }));
  app.post(
    '/v0/held-groups/:message_id/release',
    { schema: { params: MessageParams, response: { 200: ReleasedGroup } } },
    (request) => {
      audit(login.operatorOf(request), 'release_group', request.params);
      line.held = line.held.filter(({ message_id: id }) => id !== request.params.message_id);
      return { ...request.params, result: 'released' as const };
    },
  );
}
