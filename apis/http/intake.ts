// A second port for a server, on which only its public routes exist. It can be exposed without exposing the rest.
import { createServer, IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { answerClientError } from '../../runtime/client-errors.ts';
import { ApiError } from './errors.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** The route authenticates each request itself. It is served on the intake port, too, and under any host name and origin. */
    isPublic?: true;
  }
}

class IntakeRequest extends IncomingMessage {}

/** Answers 404 to requests on the intake port, unless their route is public. Has to be registered before any hook that may respond. */
export function hideFromIntake(app: FastifyInstance): void {
  app.addHook('onRequest', (request, _reply, done) => {
    const isHidden = request.raw instanceof IntakeRequest && !request.routeOptions.config.isPublic;
    done(isHidden ? new ApiError(404, 'NOT_FOUND', 'This port only accepts webhooks. Check the path.') : undefined);
  });
}

/** Creates the server of the intake port. It may listen once `app` does. */
export function createIntakeServer(app: Pick<FastifyInstance, 'server' | 'routing'>, isReady: () => boolean): Server {
  const { keepAliveTimeout } = app.server;
  return createServer({ IncomingMessage: IntakeRequest, keepAliveTimeout }, (request, response) => {
    const check = request.method === 'GET' || request.method === 'HEAD' ? request.url : undefined;
    if (check === '/health/live') sendStatus(response, 200, 'live');
    else if (check !== '/health/ready') app.routing(request, response);
    else if (isReady()) sendStatus(response, 200, 'ready');
    else sendStatus(response, 503, 'not ready');
  }).on('clientError', answerClientError);
}

/** Unlike the main port, this one does not say why the process is not ready, because the reason may name servers. */
function sendStatus(response: ServerResponse, code: number, status: string): void {
  response.writeHead(code, { 'content-type': 'application/json' }).end(JSON.stringify({ status }));
}
