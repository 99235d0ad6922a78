import { ask } from '../web/balance/source-apis.ts';
import type { SourceApi } from '../web/configuration.ts';
import { QUESTIONS, REPUBLISH, type SourceSide } from '../../tables/verify/protocol.ts';

/** Request timeouts in milliseconds. `scan` applies to requests that count or list all of a table's rows. */
const TIMEOUT = { scan: 30 * 60_000, others: 60_000 };

/** A client for a source's verification API. Methods reject with an `ApiError` if the API does not respond. */
export function remoteSource(api: SourceApi, stop: AbortSignal): SourceSide {
  const asked = Object.fromEntries(
    Object.entries(QUESTIONS).map(([name, { answer }]) => {
      const timeout = name === 'recount' ? TIMEOUT.scan : TIMEOUT.others;
      return [name, (body: object) => ask(api, `/v0/verify/${name}`, answer, { body, timeout, stop })];
    }),
  ) as SourceSide;
  return {
    ...asked,
    republish: (body) => ask(api, REPUBLISH.path, REPUBLISH.answer, { body, timeout: TIMEOUT.scan, stop }),
    async tables(question) {
      const answer = await asked.tables(question);
      if (answer.system !== api.system)
        throw new Error(`${api.url} is the API of ${answer.system}. Check SOURCE_API_URLS`);
      return answer;
    },
  };
}
