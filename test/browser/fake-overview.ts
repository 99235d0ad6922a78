import Type from 'typebox';
import type { HttpServer } from '../../apis/http/http-server.ts';
import { type FoundMessage, FoundPage } from '../../apis/web/messages/search.ts';
import { type KindOverview, Overview, type TableOverview } from '../../apis/web/status/schema.ts';
import { pageAt } from './fake-page.ts';

/** The overview of a fake web process, and the messages that a search can find. */
export interface MadeUpOverview extends Omit<Overview, 'as_of'> {
  findable: FoundMessage[];
}

/** A kind without problems or activity. */
export const fakeKind = (kind: string, of: Partial<KindOverview> = {}): KindOverview => ({
  ...{ kind, configured: true, verdict: 'ok', problems: [], tables: [], lane: null, top_cause: null },
  ...{ rate: 0, last_minute: { succeeded: 0, retrying: 0, dead: 0 }, last_active_at: null, oldest_waiting_at: null },
  ...{ backlog: 0, retries: 0, scheduled: 0, blocked: 0, in_waits: 0, stored: 0, dead: 0, discarded: 0 },
  ...{ waiting: 0, waiting_in_broker: 0, waiting_is_exact: true, running: 0, retrying: 0, replaced: 0 },
  ...of,
});

/** A table that has been copied, and whose changes are followed. */
export const fakeTable = (table: string, of: Partial<TableOverview> = {}): TableOverview => ({
  ...{ source: 'crm', table, kind: table, verdict: 'ok', problems: [], state: 'following', copy: null },
  ...{ rows: 3_500, unpublished: 0, lag_seconds: 0, stored: 3_500, dead: 0, verified_at: null, differences: null },
  ...of,
});

/** Registers the overview and the search. Returns their data, which tests can change. */
export function registerMadeUpOverview(app: HttpServer): MadeUpOverview {
  const state: MadeUpOverview = { verdict: 'ok', problems: [], kinds: [fakeKind('order')], tables: [], findable: [] };
  app.get('/v0/overview', { schema: { response: { 200: Overview } } }, () => {
    const { verdict, problems, kinds, tables } = state;
    return { as_of: new Date().toISOString(), verdict, problems, kinds, tables };
  });
  const querystring = Type.Object({ q: Type.Optional(Type.String()), after: Type.Optional(Type.String()) });
  app.get('/v0/messages', { schema: { querystring, response: { 200: FoundPage } } }, ({ query }) => {
    // Each request searches one message, so a page may be empty although there are more results.
    const { rows, next } = pageAt(state.findable, query.after, 1);
    const messages = rows.filter(({ title }) => title?.includes(query.q ?? ''));
    const searched = next === null ? 1 : Number(next) / state.findable.length;
    return { messages, next, searched, keys_searched: true };
  });
  return state;
}
