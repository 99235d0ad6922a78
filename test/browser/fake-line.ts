import Type from 'typebox';
import type { HttpServer } from '../../apis/http/http-server.ts';
import { MessageParams, PageQuery } from '../../apis/web/schemas.ts';
import { BlockedGroupPage, BlockedMessagePage, HeldGroupPage, ReleasedGroup } from '../../apis/web/scheduler/groups.ts';
import { RunningPage, ScheduledPage, ScheduledQuery, WaitingChange } from '../../apis/web/scheduler/scheduled.ts';
import type { MadeUpLogin } from './fake-login.ts';
import type { MadeUpDesk } from './fake-state.ts';

/** The blocked groups and scheduled messages of a fake desk. Each list has one page. */
export function registerMadeUpLine(app: HttpServer, { line, audit }: MadeUpDesk, login: MadeUpLogin): void {
  const listOf = <Page>(page: Page) => ({ querystring: PageQuery, response: { 200: page } });
  app.get('/v0/blocked-groups', { schema: listOf(BlockedGroupPage) }, () => ({ groups: line.blocked, next: null }));
  app.get('/v0/blocked-groups/:message_id/messages', { schema: listOf(BlockedMessagePage) }, () => ({
    messages: line.behind,
    next: null,
  }));
  app.get('/v0/scheduled-messages', { schema: { ...listOf(ScheduledPage), querystring: ScheduledQuery } }, () => ({
    messages: line.scheduled,
    next: null,
    kinds: line.scheduled.slice(0, 1).map(({ kind }) => ({ kind, count: line.scheduled.length })),
  }));
  app.get('/v0/running-jobs', { schema: listOf(RunningPage) }, () => ({ jobs: line.running ?? [], next: null }));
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
  const params = Type.Object({ ...MessageParams.properties, change: Type.Enum(['cancel', 'run']) });
  app.post('/v0/messages/:message_id/:change', { schema: { params, response: { 200: WaitingChange } } }, (request) => {
    const { message_id: id, change } = request.params;
    audit(login.operatorOf(request), change === 'run' ? 'run_now' : 'cancel_message', { message_id: id });
    for (const job of line.running ?? []) job.canceled ||= job.message_id === id;
    line.scheduled = line.scheduled.filter(({ message_id: other }) => other !== id);
    return { message_id: id, result: change === 'run' ? ('due' as const) : ('canceled' as const) };
  });
}
