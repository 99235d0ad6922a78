import { type IncomingHttpHeaders, STATUS_CODES } from 'node:http';
import type { FastifyReply, FastifyRequest, FastifySchemaCompiler } from 'fastify';
import Type, { type TSchema } from 'typebox';
import { Compile } from 'typebox/compile';
import { Value } from 'typebox/value';
import { valueAt } from '../../messages/body.ts';
import { noteOnDigits } from '../../messages/json.ts';
import { limitOf } from '../../runtime/client-errors.ts';
import { readTexts } from '../../runtime/configuration.ts';
import { CodedError, isError } from '../../runtime/errors.ts';
import { rootOf } from './base-path.ts';
import { errorPage, isForPerson } from './error-page.ts';

/** The body of every error response. The message says what to do; stack traces stay in the log. */
export const ErrorAnswer = Type.Object(
  {
    statusCode: Type.Integer(),
    code: Type.String({ description: 'Stable error code.' }),
    error: Type.String({ description: 'Reason phrase of the status code.' }),
    message: Type.String({ description: 'Explains the error and how to correct it.' }),
  },
  { title: 'ErrorAnswer' },
);

export class ApiError extends CodedError {
  override readonly name = 'ApiError';
  readonly statusCode: number;
  constructor(statusCode: number, code: string, message: string, options?: ErrorOptions) {
    super(code, message, options);
    this.statusCode = statusCode;
  }

  /** Uses duck typing, because a plugin may import this class from a second copy of the package, such as a source checkout. */
  static override [Symbol.hasInstance](value: unknown): value is ApiError {
    return isError(value) && value.name === 'ApiError' && 'statusCode' in value && 'code' in value;
  }
}

export const invalidRequest = (message: string, options?: ErrorOptions): ApiError =>
  new ApiError(400, 'INVALID_REQUEST', message, options);

/** Turns every error into an `ErrorAnswer`, and logs unexpected ones. */
export function createErrorHandler(translate?: (error: unknown) => ApiError | undefined) {
  return (error: unknown, request: FastifyRequest, reply: FastifyReply): void => {
    const answer =
      error instanceof ApiError ? error : (translate?.(error) ?? ofFramework(error, request) ?? unexpected());
    if (answer.statusCode === 500) request.log.error({ err: error, url: request.url }, 'a request failed unexpectedly');
    else if (answer.statusCode > 500) request.log.warn({ url: request.url, code: answer.code }, answer.message);
    // Drain the rejected body and keep the connection open. Otherwise a client that is still uploading would miss the response.
    void reply.removeHeader('connection');
    request.raw.resume();
    sendError(reply, answer);
  };
}

/** Sends an error as JSON, or as an HTML page for browser navigations. */
export function sendError(reply: FastifyReply, answer: ApiError): void {
  if (answer.statusCode === 503) void reply.header('retry-after', 5); // seconds
  void reply.code(answer.statusCode);
  const body = errorAnswer(answer);
  if (isForPerson(reply.request)) {
    const startPage = ['/', '/import'].find((url) => reply.server.hasRoute({ method: 'GET', url })) ?? '/docs';
    void reply
      .type('text/html; charset=utf-8')
      .send(errorPage(body.error, body.message, rootOf(reply.request), startPage));
  } else void reply.type('application/json; charset=utf-8').send(Buffer.from(JSON.stringify(body)));
}

export const errorAnswer = (answer: ApiError) => ({
  statusCode: answer.statusCode,
  code: answer.code,
  error: STATUS_CODES[answer.statusCode] ?? 'Error',
  message: answer.message,
});

const unexpected = () =>
  new ApiError(500, 'UNEXPECTED', 'An unexpected error occurred. The log of the process has the details.');

/** Throws a 415 if `Content-Encoding` or the magic bytes indicate compression. Tolerates clients that put "utf-8" in that header. */
export function refuseCompressed({ 'content-encoding': coding = '' }: IncomingHttpHeaders, body?: Buffer): void {
  const isGzip = body?.[0] === 0x1f && body[1] === 0x8b;
  if (/^(identity|none|utf-?8)?$/i.test(coding) && !isGzip) return;
  const message = 'The body is compressed. Send it uncompressed, without the header "content-encoding".';
  throw new ApiError(415, 'UNSUPPORTED_MEDIA_TYPE', message);
}

const FRAMEWORK_MESSAGES: Record<string, (request: FastifyRequest) => string> = {
  FST_ERR_CTP_BODY_TOO_LARGE: ({ routeOptions }) =>
    `The body is larger than ${limitOf(routeOptions.bodyLimit)}. Send less in one request.`,
  FST_ERR_CTP_INVALID_MEDIA_TYPE: ({ headers }) => {
    const given = headers['content-type']?.slice(0, 100);
    const problem =
      given === undefined ? 'The body has no content type' : `The content type "${given}" is not accepted`;
    return `${problem}. Send JSON, with the header "content-type: application/json".`;
  },
};

function ofFramework(error: unknown, request: FastifyRequest): ApiError | undefined {
  if (!isError(error) || !('statusCode' in error) || typeof error.statusCode !== 'number') return undefined;
  if (error.statusCode < 400 || error.statusCode >= 500) return undefined;
  const code = 'code' in error && typeof error.code === 'string' ? error.code : 'BAD_REQUEST';
  const message = FRAMEWORK_MESSAGES[code]?.(request) ?? error.message;
  return new ApiError(error.statusCode, code, message);
}

/** Documents a route's error responses by status code. `documentRoutes` adds the common errors. */
export const errorAnswers = <S extends number>(when: Record<S, string>) =>
  Object.fromEntries(
    Object.entries(when).map(([status, description]) => [
      status,
      Type.Object(ErrorAnswer.properties, { description: String(description) }),
    ]),
  ) as Record<S, typeof ErrorAnswer>;

/** A repeatable query parameter arrives as a string if it is given once. */
function withLists(schema: TSchema, given: Record<string, unknown>): Record<string, unknown> {
  const isList = (name: string) => Type.IsObject(schema) && Type.IsArray(schema.properties[name]);
  return Object.fromEntries(
    Object.entries(given).map(([name, value]) => [name, isList(name) ? [value].flat() : value]),
  );
}

/** Validates requests. Bodies are checked without type coercion. URL parameters are coerced, and their defaults are applied. */
export const compileValidator: FastifySchemaCompiler<TSchema> = ({ schema, httpPart }) => {
  const validator = Compile(schema);
  const names: Record<string, string> = { querystring: 'query parameter', params: 'path parameter', headers: 'header' };
  const where = names[httpPart ?? ''] ?? 'body';
  return (given: unknown) => {
    const value =
      httpPart === 'body' ? given : Value.Default(schema, withLists(schema, readTexts(schema, given as object)));
    if (validator.Check(value)) return { value };
    // The validator reports each unknown property twice, as 'additionalProperties' and as 'boolean'. Drop the second error.
    const faults = withoutOtherAlternatives(validator.Errors(value))
      .filter((fault) => fault.keyword !== 'boolean')
      .map((fault) => {
        const note = fault.keyword === 'type' ? noteOnDigits(valueAt(value, fault.instancePath)) : '';
        return describe(where, schema, fault) + note;
      });
    return { error: invalidRequest(`${[...new Set(faults)].slice(0, 10).join('; ')}.`) };
  };
};

type Fault = ReturnType<typeof Value.Errors>[number];

/** If a value has the required fields of one union member, drops the misleading errors from the other members. */
function withoutOtherAlternatives(faults: Fault[]): Fault[] {
  const isIn = (path: string, { schemaPath }: Fault) => `${schemaPath}/`.startsWith(`${path}/`);
  const unmeant = faults.filter(
    ({ keyword, schemaPath }) => keyword === 'required' && /\/anyOf\/\d+$/.test(schemaPath),
  );
  const isUnmeant = (fault: Fault) => unmeant.some(({ schemaPath }) => isIn(schemaPath, fault));
  const meant = faults.filter(
    (fault) => !isUnmeant(fault) && !(fault.keyword === 'anyOf' && unmeant.some((one) => isIn(fault.schemaPath, one))),
  );
  return meant.some(({ schemaPath }) => schemaPath.includes('/anyOf/')) ? meant : faults;
}

const FORMATS: Record<string, string> = {
  uuid: 'a UUID such as 5e1b1a52-6f6e-5a8b-9e0c-0a3a5d3f6b1e',
  'date-time': 'a time such as 2026-01-31T12:00:00Z',
};

function describe(where: string, schema: TSchema, fault: Fault): string {
  const path = fault.instancePath.slice(1).replaceAll('/', '.');
  const place = path === '' ? where : `${where} "${path}"`;
  const failed = Value.Pointer.Get(schema, fault.schemaPath.slice(1)) as Type.TStringOptions & { properties?: object };
  if (fault.keyword === 'additionalProperties') {
    const unknown = fault.params.additionalProperties.map((name) => `"${name}"`).join(', ');
    return `${place}: ${unknown} is not known here, only ${Object.keys(failed.properties ?? {}).join(', ')}`;
  }
  if (fault.keyword === 'required') {
    const missing = fault.params.requiredProperties.map((name) => `"${path === '' ? name : `${path}.${name}`}"`);
    return `${where} ${missing.join(', ')} is missing`;
  }
  if (fault.keyword === 'enum')
    return `${place} must be ${fault.params.allowedValues.map((value) => JSON.stringify(value)).join(' or ')}`;
  if (fault.keyword === 'format') return `${place} must be ${FORMATS[fault.params.format] ?? fault.params.format}`;
  if (fault.keyword === 'pattern' && failed.description !== undefined)
    return `${place} is not valid: ${failed.description.replace(/\.$/, '')}`;
  return `${place} ${fault.message}`;
}
