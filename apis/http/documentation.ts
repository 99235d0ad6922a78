import swagger from '@fastify/swagger';
import swaggerUi from '@fastify/swagger-ui';
import { escapeUTF8 } from 'entities/escape';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { fieldsOf } from '../../messages/body.ts';
import { IS_LIGHT } from '../../runtime/edition.ts';
import { publicPathOf, rootOf } from './base-path.ts';
import { errorAnswers } from './errors.ts';

export interface ApiDescription {
  title: string;
  description: string;
  version: string;
  tags: { name: string; description: string }[];
  /** The bodies of `POST` requests, by path. Without one, Swagger UI makes up a body with all optional fields, which most routes refuse. */
  examples?: Record<string, object> | undefined;
  /** Swagger UI prompts for these credentials and sends them with every request. */
  securitySchemes?: Record<string, { type: 'http'; scheme: 'bearer'; bearerFormat: string }>;
}

/** Serves `/docs`, which describes the routes that are registered after this call. */
export async function registerDocumentation(app: FastifyInstance, api: ApiDescription): Promise<void> {
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: { title: api.title, description: api.description, version: api.version },
      tags: api.tags,
      ...(api.securitySchemes && {
        components: { securitySchemes: api.securitySchemes },
        // `{}` makes the token optional. Each route's documented responses show whether it requires a token.
        security: [{}, ...Object.keys(api.securitySchemes).map((name) => ({ [name]: [] }))],
      }),
    },
    transformObject: (document) => {
      if (!('openapiObject' in document)) return document.swaggerObject;
      markOptional(document.openapiObject);
      addExamples(document.openapiObject, api);
      return document.openapiObject;
    },
  });
  if (IS_LIGHT) registerList(app, api);
  else await app.register(registerUi);
}

/** Makes Swagger UI's asset paths and server URL relative, because a proxy might not report its path prefix. */
function withRelativeUrls(text: string, request: FastifyRequest): string {
  const route = request.routeOptions.url ?? '';
  if (route.endsWith('/swagger-initializer.js')) return text.replace(`'./json'`, `'./json?relative'`);
  return /^\/docs\/?$/.test(route) ? text.replaceAll('"/docs/static/', `"${rootOf(request)}docs/static/`) : text;
}

function serversOf(request: FastifyRequest) {
  const url = 'relative' in fieldsOf(request.query) ? '..' : publicPathOf(request);
  return url === '' ? undefined : { servers: [{ url }] };
}

/** Serves the same documents as Swagger UI's plugin, and a plain list of the endpoints in place of its page. */
function registerList(app: FastifyInstance, { title }: ApiDescription): void {
  const options = { schema: { hide: true } };
  app.get('/docs/json', options, (request) => ({ ...app.swagger(), ...serversOf(request) }));
  app.get('/docs/yaml', options, (request, reply) => {
    const { servers } = serversOf(request) ?? {};
    const ending = servers ? `servers: ${JSON.stringify(servers)}\n` : '';
    return reply.type('application/x-yaml').send(app.swagger({ yaml: true }) + ending);
  });
  app.get('/docs', options, (request, reply) => {
    const items = Object.entries(app.swagger().paths ?? {}).flatMap(([path, operations]) =>
      Object.entries(operations as Record<string, { summary?: string }>).map(
        ([method, { summary = '' }]) =>
          `<dt><code>${method.toUpperCase()} ${escapeUTF8(path)}</code><dd>${escapeUTF8(summary)}`,
      ),
    );
    const [name, docs] = [escapeUTF8(title), `${escapeUTF8(rootOf(request))}docs`];
    return reply.type('text/html; charset=utf-8').send(
      `<!doctype html><html lang="en"><title>${name}</title><h1>${name}</h1>
        <p>The OpenAPI document has the details, as <a href="${docs}/json">JSON</a> or <a href="${docs}/yaml">YAML</a>.<dl>${items.join('\n')}</dl>`,
    );
  });
}

declare const localStorage: { getItem(key: string): string | null };

/** Lets Swagger UI load the OpenAPI document with the dashboard's token. It runs in the browser, so it cannot use anything of this module. */
function withDeskToken<Request extends Record<string, unknown>>(request: Request): Request {
  if (!request.loadSpec) return request;
  try {
    const token = localStorage.getItem(`${new URL('..', String(request.url)).pathname.slice(1)}desk-token`);
    if (token) Object.assign(request.headers as object, { 'x-desk-token': token });
  } catch {
    // Local storage is disabled, so the request has no token.
  }
  return request;
}

async function registerUi(app: FastifyInstance): Promise<void> {
  app.addHook('onSend', (request, _reply, payload, done) => {
    done(null, typeof payload === 'string' ? withRelativeUrls(payload, request) : payload);
  });
  await app.register(swaggerUi, {
    routePrefix: '/docs',
    transformSpecificationClone: false,
    transformSpecification: (document, request) => ({ ...document, ...serversOf(request) }),
    uiConfig: {
      docExpansion: 'list',
      displayRequestDuration: true,
      defaultModelsExpandDepth: -1,
      requestInterceptor: withDeskToken,
    },
    // Only Swagger UI needs inline styles.
    staticCSP: "default-src 'self'; img-src 'self' data:; style-src 'self' 'unsafe-inline'; frame-ancestors 'self'",
  });
}

/** Documents parameters with defaults as optional. Their schemas mark them as required only because handlers always receive a value. */
function markOptional(document: { paths?: object }): void {
  type Operation = { parameters?: { required?: boolean; schema?: object }[] };
  for (const operations of Object.values(document.paths ?? {}) as Record<string, Operation>[])
    for (const { parameters = [] } of Object.values(operations))
      for (const parameter of parameters) if ('default' in (parameter.schema ?? {})) parameter.required = false;
}

function addExamples(document: { paths?: object }, { examples = {} }: ApiDescription): void {
  type Paths = Record<string, { post?: { requestBody?: { content: Record<string, { example?: object }> } } }>;
  for (const [path, example] of Object.entries(examples)) {
    const json = (document.paths as Paths | undefined)?.[path]?.post?.requestBody?.content['application/json'];
    if (json) json.example ??= example;
  }
}

/** Adds an `operationId` and the common error responses to every route registered after this call. */
export function documentRoutes(app: FastifyInstance): void {
  app.addHook('onRoute', (route) => {
    const { schema, onRequest, method, url } = route;
    if (!schema || schema.hide) return;
    const hasBody = method === 'POST';
    const takesSomething = hasBody || schema.querystring !== undefined || schema.params !== undefined;
    const errors = errorAnswers<number>({
      ...(takesSomething && { 400: 'The request is invalid. The message says why.' }),
      ...(hasBody && {
        408: 'The body did not arrive in time.',
        413: 'The body is too large.',
        415: 'The body is not JSON, or it is compressed.',
      }),
      ...(onRequest && {
        401: 'Not logged in, or the session has ended.',
        403: 'The role of this user is not sufficient.',
      }),
      503: 'A service that this route needs is unavailable. Try again after `Retry-After` seconds.',
    });
    const response = { ...errors, ...(schema.response as object | undefined) };
    route.schema = { operationId: operationIdOf(String(method), url), ...schema, response };
  });
}

/** Derives an OpenAPI operation ID. For example, `GET /v0/dead-letters/:message_id` becomes `getDeadLettersByMessageId`. */
function operationIdOf(method: string, url: string): string {
  const words = url
    .replace(/^\/v0\//, '')
    .replaceAll('/:', '/by-')
    .split(/[^A-Za-z0-9]+/);
  return method.toLowerCase() + words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('');
}
