import { ApiError } from '../../apis/http/errors.ts';
import { PAGE_POLICY, registerPages } from '../../apis/pages/files.ts';
import { pagesOf } from '../../apis/web/app.ts';
import config from '../../ingestion.config.ts';
import { createBareServer, portOf } from '../harness/http-server.ts';
import { checkAnswers } from './checked-answers.ts';
import { registerMadeUpBooks } from './fake-books.ts';
import { calmLane, registerMadeUpLanes } from './fake-lanes.ts';
import { registerMadeUpLetters } from './fake-letters.ts';
import { registerMadeUpLine } from './fake-line.ts';
import { registerMadeUpAudit, registerMadeUpLogin } from './fake-login.ts';
import { registerMadeUpOperations } from './fake-operations.ts';
import { registerMadeUpOverview } from './fake-overview.ts';
import type { MadeUpDesk, MadeUpLetter } from './fake-state.ts';

/**
 * The real pages and HTTP server with a fake desk behind them. Requests and responses are validated by the API's own schemas,
 * and commands take effect on the fake's state.
 */
export async function startMadeUpDesk(letters: MadeUpLetter[] = []) {
  const state: MadeUpDesk = {
    letters,
    operations: [],
    lanes: [calmLane('primary', ['order'])],
    line: { blocked: [], behind: [], held: [] },
    books: new Map([
      ['system_1', { rows: 5_480, stored: 5_400, missing: 0 }],
      ['system_2', { rows: 3_540, stored: 3_500, missing: 0 }],
    ]),
    copies: 0,
    atOnce: 40,
    holdsOutcomes: false,
    tornReads: 0,
    isAway: false,
    tooSlow: undefined,
    refusal: undefined,
    needsLoginToRead: false,
    audited: [],
    audit: (actor, action, detail = {}) =>
      void state.audited.unshift({ at: new Date().toISOString(), actor, action, detail }),
  };
  const app = await createBareServer({ contentSecurityPolicy: PAGE_POLICY });
  const wrongAnswers = checkAnswers(app);
  await registerPages(app, await pagesOf(config.kinds));
  const login = registerMadeUpLogin(app, state.audit);
  app.addHook('preHandler', (request, _reply, done) => {
    if (state.isAway && request.url.startsWith('/v0/'))
      throw new ApiError(
        503,
        'ENDPUT_UNAVAILABLE',
        'The destination database is unavailable: connect ECONNREFUSED 10.0.0.1.',
      );
    if (state.tooSlow !== undefined && request.url.includes(state.tooSlow))
      throw new ApiError(503, 'ENDPUT_TOO_SLOW', 'The destination database took too long to respond.');
    if (state.needsLoginToRead && /^\/v0\/(dead-letters|messages|lanes|operations|balance)/.test(request.url))
      login.actorOf(request);
    done();
  });
  registerMadeUpLetters(app, state);
  registerMadeUpOperations(app, state, login);
  registerMadeUpLanes(app, state, login);
  registerMadeUpLine(app, state, login);
  registerMadeUpBooks(app, state);
  registerMadeUpOverview(app);
  registerMadeUpAudit(app, state, login);

  await app.listen({ host: '127.0.0.1', port: 0 });
  return {
    url: `http://127.0.0.1:${portOf(app)}`,
    state,
    login,
    /** Responses that the real API would not give. If there are any, the test proves nothing. */
    wrongAnswers,
    stop: () => app.close(),
  };
}
export type RunningDesk = Awaited<ReturnType<typeof startMadeUpDesk>>;
