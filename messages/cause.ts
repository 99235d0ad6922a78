import { rememberingLast } from '../runtime/remembering.ts';
import { hashOf } from './body.ts';

/** In characters. */
const LONGEST = 300;

const QUOTES = /["'`“„«‘]/;
/** Quoted text, even if the closing quote was cut off, and the excerpt of the body in errors of `JSON.parse`. */
const QUOTED =
  /Unexpected token .*(?= is not valid JSON)|"(?:[^"\\]|\\.)*"|(?<![\p{L}\p{N}])"[^"\s][^"]*$|`[^`]*`|“[^”]*”|„[^“”]*[“”]|«[^»]*»|‘[^’]*’/gsu;
const SINGLE_QUOTED = /(?<![\p{L}\p{N}])'(?:[^']|'(?=[\p{L}\p{N}]))*'(?![\p{L}\p{N}])/gu;
const SINGLE_QUOTED_CUT = /(?<![\p{L}\p{N}])'[^'\s][^']*$/u;
const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/gi;
const LOGIN_OF_URL = /(?<=:\/\/)[^/@\s]*@/g;
const QUERY_OF_URL = /(?<=[\p{L}\p{N}/])\?[^\s=]+=\S*/gu;
const MAIL_ADDRESS = /(?<![^\s"'<>(),;:=])[^\s@"'<>(),;:=/]+@[\p{L}\p{N}.-]+\.\p{L}{2,}/gu;
const ISO_TIME = /\d{4}-\d{2}-\d{2}(?:[T ]\d{2}:\d{2}(?::\d{2}(?:[.,]\d+)?)?(?: ?Z| ?[-+]\d{2}(?::?\d{2})?)?)?/g;
const DATE_IN_WORDS =
  /\b(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun),? (?:\d{1,2} )?(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec) (?:\d{1,2} )?\d{4}(?: [\d:]+)?(?: (?:GMT|UTC)(?:[-+]\d{4})?)?/g;
const IPV6_ADDRESS =
  /(?<![\p{L}\p{N}:])(?=[0-9a-f:]*\d)(?:[0-9a-f]{0,4}:){2,8}(?:\d+(?:\.\d+)*|[0-9a-f]{0,4})(?![\p{L}\p{N}])/giu;
const LONG_ID =
  /(?<![\p{L}\p{N}])(?:0x[0-9a-fA-F]+|(?=[a-fA-F]*\d)[0-9a-fA-F]{7,}|(?=[\p{L}\p{N}]*\d[\p{L}\p{N}]*\d)[\p{L}\p{N}]{16,})(?![\p{L}\p{N}])/gu;
const NUMBER = /(?<![\p{L}\p{N}])[-+]?\d+(?:[.,:]\d+)*(?:[eE][-+]?\d+)?/gu;

/** Replaces values, times, IDs and numbers in an error message, so that occurrences of the same error have the same text. */
export function causeOf(errorMessage: string): string {
  let rest = errorMessage;
  if (QUOTES.test(rest)) {
    rest = rest.replace(QUOTED, '…').replace(SINGLE_QUOTED, '…').replace(SINGLE_QUOTED_CUT, '…');
  }
  rest = rest.replace(UUID, '…');
  if (rest.includes('://')) rest = rest.replace(LOGIN_OF_URL, '…').replace(QUERY_OF_URL, '…');
  if (rest.includes('@')) rest = rest.replace(MAIL_ADDRESS, '…');
  if (/\d/.test(rest)) {
    for (const varying of [ISO_TIME, DATE_IN_WORDS, IPV6_ADDRESS, LONG_ID, NUMBER]) rest = rest.replace(varying, '#');
  }
  return rest.replace(/\s+/g, ' ').trim().slice(0, LONGEST).toWellFormed();
}

/** A UUID that all dead letters with the same cause share. */
export const causeKey = (reason: string, errorKind: string, errorMessage: string): string =>
  latestHashOf(`${reason}\n${errorKind}\n${latestCauseOf(errorMessage)}`);
const latestHashOf = rememberingLast(hashOf);
const latestCauseOf = rememberingLast(causeOf);
