// Applies DESK_READING=private, under which nothing that names a kind or a queue can be read without a login.
import type { FastifyReply, FastifyRequest } from 'fastify';
import { fieldsOf } from '../../../messages/body.ts';
import { IS_LIGHT } from '../../../runtime/edition.ts';
import { rootOf } from '../../http/base-path.ts';
import { escaped } from '../../http/error-page.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { ROLES } from './actor.ts';
import type { Guard } from './guard.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Exempts the route from requiring the viewer role, even with `DESK_READING=private`. */
    isOpen?: true;
  }
}

const HIDDEN_REASON = 'its log says why. Viewers also get the reason here';

/** Requires a viewer for the routes that are registered afterward, unless they have their own role or are marked open or public. */
export function makePrivate(app: HttpServer, guard: Guard): void {
  const ownChecks = [guard.reading, ...ROLES.map((role) => guard.requireRole(role))];
  app.addHook('onRoute', (route) => {
    // Other plugins, such as @fastify/compress, may already have added hooks.
    const hooks = [route.onRequest ?? []].flat();
    const isGuarded = ownChecks.some((check) => hooks.includes(check));
    if (!isGuarded && !route.config?.isOpen && !route.config?.isPublic) route.onRequest = [guard.reading, ...hooks];
  });
  protectSharedRoutes(app, guard);
}

/** Protects the routes that every server of ours has. They exist before the guard does, so `onRoute` does not see them. */
function protectSharedRoutes(app: HttpServer, guard: Guard): void {
  const checks = new Map([
    ['/metrics', guard.scraping],
    ['/docs/json', guard.reading],
    ['/docs/yaml', guard.reading],
  ]);
  app.addHook('onRequest', async (request, reply) => {
    const { url = '' } = request.routeOptions;
    // The page of Swagger UI is the same for all projects, but the light edition's page lists the routes.
    if (IS_LIGHT && url === '/docs' && !(await guard.isViewer(request))) return askForLogin(request, reply);
    await checks.get(url)?.call(app, request, reply);
    return undefined;
  });
  app.addHook('preSerialization', async (request, _reply, answer) => {
    const hasReason = request.routeOptions.url === '/health/ready' && 'reason' in fieldsOf(answer);
    return hasReason && !(await guard.isViewer(request)) ? { ...fieldsOf(answer), reason: HIDDEN_REASON } : answer;
  });
}

/** A browser sends no token when it follows a link, so the script of this page repeats the request with the token. */
function askForLogin(request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const root = escaped(rootOf(request));
  return reply
    .code(401)
    .header('www-authenticate', 'Bearer')
    .type('text/html; charset=utf-8')
    .send(
      `<!doctype html><html lang="en"><title>API</title><script type="module" src="${root}docs.js"></script>
        <p>To see the endpoints, log in at <a href="${root}">the dashboard</a>.`,
    );
}
