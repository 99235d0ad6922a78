import type { Registry } from 'prom-client';
import { CodedError, isError, reasonOf } from '../../runtime/errors.ts';
import type { Logger } from '../../runtime/logger.ts';
import { ApiError } from '../http/errors.ts';
import { createHttpServer } from '../http/http-server.ts';
import { PAGE_POLICY } from '../pages/files.ts';
import { ServerUnavailableError } from '../../tables/read/inlet.ts';
import { registerProcess } from './routes/process.ts';
import type { SourceServices } from './source.ts';
import { requireToken } from './token.ts';
import { describeStopped } from '../../tables/read/problems.ts';
import { registerVerification } from './verification.ts';

/** Builds a source's API server without starting it. */
export async function createApp(
  services: SourceServices & { registry: Registry; logger: Logger; allowedOrigins?: readonly string[]; token?: string },
) {
  const { system, api, token } = services;
  const app = await createHttpServer({
    ...services,
    api: {
      title: `Source system ${system}`,
      description: api.description,
      version: '0',
      examples: api.examples,
      tags: [
        ...api.tags,
        { name: 'process', description: 'Publishing the rows.' },
        {
          name: 'verify',
          description: 'Comparing the rows with the destination, for the web process and the command verify.',
        },
        { name: 'health', description: 'Health of the process.' },
      ],
    },
    // Readiness ignores the broker, because most routes work without it. Broker outages appear in the publishing status (`waits_for`).
    notReady: () => whyNotReady(services),
    stoppedParts: () => services.openTables().then(({ stopped }) => describeStopped(stopped), reasonOf),
    translateError,
    contentSecurityPolicy: PAGE_POLICY,
  });
  if (token) requireToken(app, token);
  await api.routes(app, services);
  registerProcess(app, services);
  registerVerification(app, services);
  return app;
}

export const whyNotReady = async ({ database, lease }: Pick<SourceServices, 'database' | 'lease'>) =>
  (await database.notReady()) ?? (await lease?.probe().then(() => undefined, reasonOf));

/** Maps outage error codes to service names. */
const SERVICES = new Map([
  ['DATABASE_UNAVAILABLE', 'The source database'],
  ['BROKER_UNAVAILABLE', 'The broker'],
]);

function translateError(error: unknown): ApiError | undefined {
  if (!isError(error) || !('code' in error) || typeof error.code !== 'string') return undefined;
  const { code, message } = error;
  const sentence = `${message.charAt(0).toUpperCase()}${message.slice(1)}.`;
  const service = error instanceof ServerUnavailableError ? error.server : SERVICES.get(code);
  if (service) {
    const text = sentence.startsWith(`${service} is unavailable`) ? sentence : `${service} is unavailable: ${message}.`;
    return new ApiError(503, code, `${text} Try again later.`, { cause: error });
  }
  if (!(error instanceof CodedError)) return undefined;
  return new ApiError(503, code, sentence, { cause: error });
}
