import { isAscii, isUtf8 } from 'node:buffer';
import type { IncomingHttpHeaders } from 'node:http';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { DEEPEST_NESTING, isDeeperThan } from '../../messages/body.ts';
import { charsetOf, decodeText, encodingOf } from '../../messages/charsets.ts';
import { endOfString, parseAsWritten, parseJson } from '../../messages/json.ts';
import { ApiError, invalidRequest, refuseCompressed } from './errors.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Skips the body's nesting check, because the route checks the depth of the enclosed message itself. */
    checksNesting?: true;
    /** Lets `writeJson` write the numbers of the body as they were written. */
    keepsSpellings?: true;
  }
}

/** `application/json`, and variants such as `text/json` and `application/vnd.example+json`. */
const JSON_TYPE = /^(?:text\/json|application\/(?:[\w.-]+\+)?json)\s*(?:;|$)/i;
const TOO_DEEP = `The body is nested deeper than ${DEEPEST_NESTING} levels. Send flatter data.`;

/**
 * Accepts only JSON bodies. Numbers that would lose precision are parsed as strings. An empty body is treated as absent, because many
 * clients send a content type with every POST.
 */
export function acceptJson(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'error');
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(JSON_TYPE, async (request: FastifyRequest) => {
    refuseCompressed(request.headers);
    const text = decodeBody(await app.readBody(request), request.headers);
    if (text.trim() === '') return undefined;
    const isValid = await new Promise((resolve) => void parse(request, text, (error) => resolve(!error)));
    const fault = isValid ? repeatedField(text) : faultOf(text);
    if (fault !== undefined) throw new ApiError(400, 'FST_ERR_CTP_INVALID_JSON_BODY', fault);
    const body = request.routeOptions.config.keepsSpellings ? parseAsWritten(text) : parseJson(text);
    if (!request.routeOptions.config.checksNesting && isDeeperThan(body, DEEPEST_NESTING))
      throw invalidRequest(TOO_DEEP);
    return body;
  });
}

/** Throws an `ApiError` if the body is not in the character set that it declares, because guessing could corrupt the data. */
function decodeBody(body: Buffer, headers: IncomingHttpHeaders): string {
  refuseCompressed(headers, body);
  const label = charsetOf(headers['content-type'])?.slice(0, 100);
  const encoding = encodingOf(body, label);
  if (encoding === undefined)
    throw new ApiError(415, 'UNSUPPORTED_MEDIA_TYPE', `The charset "${label}" is not supported. Send JSON in UTF-8.`);
  // Some clients declare ISO-8859-1 by default. Any bytes fit it, so decoding would not fail.
  if (encoding === 'windows-1252' && !isAscii(body) && isUtf8(body)) {
    const message = `The body is UTF-8, but its content type says ${label}. Remove the charset from the header.`;
    throw new ApiError(400, 'BODY_NOT_UTF8', message);
  }
  const text = decodeText(body, label);
  // JSON has no NUL, but UTF-16 that is read as UTF-8 does.
  if (text !== undefined && !text.slice(0, 2).includes('\0')) return text;
  const message = `The body is not ${label ?? 'UTF-8'}. Send JSON in UTF-8, or name its encoding in the header, for example "content-type: application/json; charset=ISO-8859-1".`;
  throw new ApiError(400, 'BODY_NOT_UTF8', message);
}

function faultOf(text: string): string {
  try {
    JSON.parse(text);
    return 'The body has a field "__proto__" or "constructor.prototype". Remove it.';
  } catch (error) {
    return `The body is not valid JSON: ${(error as Error).message}. Correct it and send it again.`;
  }
}

/** Returns an error message if an object has a duplicate key. `JSON.parse` would silently drop the first value. */
function repeatedField(json: string): string | undefined {
  const objects: Set<string>[] = [];
  const marks = /[{}":]/g;
  let text = '';
  for (let found = marks.exec(json); found; found = marks.exec(json)) {
    const [mark] = found;
    if (mark === '{') objects.push(new Set());
    else if (mark === '}') objects.pop();
    else if (mark === '"') {
      marks.lastIndex = endOfString(json, found.index);
      text = json.slice(found.index, marks.lastIndex);
    } else {
      const name = JSON.parse(text) as string;
      const names = objects.at(-1);
      if (names?.has(name)) return `The body has the field ${text.slice(0, 100)} twice in the same object. Remove one.`;
      names?.add(name);
    }
  }
  return undefined;
}
