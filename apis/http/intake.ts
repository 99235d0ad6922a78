// A second port that serves only the public routes, so that they can be exposed without the rest of the API.
import { createServer, IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { answerClientError } from '../../runtime/client-errors.ts';
import { ApiError } from './errors.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Marks a route that does its own authentication. The route is also served on the intake port, and skips the host and origin checks. */
    isPublic?: true;
  }
}

class IntakeRequest extends IncomingMessage {}

/** Returns 404 for non-public routes on the intake port. Must be registered before any hook that may respond. */
export function hideFromIntake(app: FastifyInstance): void {
  app.addHook('onRequest', (request, _reply, done) => {
    const isHidden = request.raw instanceof IntakeRequest && !request.routeOptions.config.isPublic;
    done(isHidden ? new ApiError(404, 'NOT_FOUND', 'This port only accepts webhooks. Check the path.') : undefined);
  });
}

/** Creates the server for the intake port. Start it only after `app` is listening. */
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

/** Unlike the main port, the intake port omits the reason for "not ready", because it could leak server names. */
function sendStatus(response: ServerResponse, code: number, status: string): void {
  response.writeHead(code, { 'content-type': 'application/json' }).end(JSON.stringify({ status }));
}
