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

const NAME = String.raw`[\p{L}_$][\p{L}\p{N}_$.-]{0,126}`;
const QUOTED_NAME = `(?:"${NAME}"|'${NAME}'|\`${NAME}\`)`;
/** Quoted text is a value, unless the words around it say that it is a name. */
const NAMES = new RegExp(
  [
    // PostgreSQL.
    String.raw`(?<=\b(?:relation|table|column|constraint) )"[\p{L}_][\p{L}\p{N}_$. -]{0,126}"`,
    // PostgreSQL, Node.js, Ajv, TypeBox, Zod and Valibot.
    String.raw`(?<=\b(?:[Tt]able|[Cc]olumn|[Tt]ype|[Ff]ield|[Pp]roperty|constraint|index|domain|enum|schema|function|view|sequence|trigger|policy|` +
      String.raw`parameter|format|module|package|Unrecognized keys?:|Unrecognized key\(s\) in object:|Invalid key: Expected) )${QUOTED_NAME}`,
    String.raw`(?<=\((?:reading|setting) |destructure property '[^']{1,127}' of )${QUOTED_NAME}`,
    `${QUOTED_NAME}(?= (?:argument|property|field) (?:must|is)\\b| is required)`,
    // Errors in JSON, such as those of Zod.
    String.raw`"(?:code|error|expected|format|validation)": ?"[a-z_]{1,64}"`,
    String.raw`"path": ?\[(?:\s*(?:"${NAME}"|\d+),?)*\s*\]`,
  ].join('|'),
  'gu',
);
const HTTP_STATUS = new RegExp(
  [
    String.raw`(?<=(?:\bHTTP(?:/[\d.]+)?(?: error)?|\b(?:http_?)?status(?:[ _]?code)?|\bresponse code)[ :=(]{1,2})[1-5]\d\d(?![.,]?\w)`,
    String.raw`"status(?:_?code)?": ?[1-5]\d\d\b`,
    // Here, it could be an amount if a unit follows.
    String.raw`(?<=^|\b(?:answered|answers|respond(?:ed|s)|returned|replied|failed|error)(?: with)?[ :]{1,2})[45]\d\d` +
      String.raw`(?![.,]?\w| ?(?:ms|s|bytes|rows|items|results|times)\b)`,
    String.raw`(?<![\w.,])[45]\d\d(?= \(?(?:Bad (?:Request|Gateway)|Unauthorized|Forbidden|Not Found|Conflict|Unprocessable|Too Many Requests|` +
      String.raw`Internal Server|Service Unavailable|Gateway Time))`,
  ].join('|'),
  'gi',
);
/** PostgreSQL does not quote the values in the details of an error. */
const VALUES_OF_ROW =
  /(?<=\)(?:=| = )\(|Failing row contains \().*(?=\)(?:\.?$| already| is | conflicts))|(?<=\)=\(|Failing row contains \().*/gs;
/** A part of a name that is a year or an ID, as in the name of a partition. */
const ID_IN_NAME =
  /(?<![\p{L}\p{N}])(?:\d{3,}|(?<=\s)\d+|(?=(?:\p{L}*\d){2})(?!\p{L}+\d{1,3}(?![\p{L}\p{N}]))[\p{L}\p{N}]{7,})(?![\p{L}\p{N}])/gu;
/** Unicode reserves these 32 code points for internal use. Each one stands in for a name while values are removed. */
const PLACEHOLDERS = /[\ufdd0-\ufdef]/g;
const FIRST_PLACEHOLDER = 0xfdd0;
const MOST_NAMES = 32;

/**
 * Replaces values, times, IDs and numbers in an error message, so that occurrences of the same error have the same text. It keeps the names
 * of tables, columns, constraints, types and fields, and HTTP statuses.
 */
export function causeOf(errorMessage: string): string {
  const kept: string[] = [];
  const keep = (text: string) =>
    kept.length < MOST_NAMES ? String.fromCharCode(FIRST_PLACEHOLDER + kept.push(text) - 1) : text;
  const marked = errorMessage
    .replace(PLACEHOLDERS, '')
    .replace(VALUES_OF_ROW, '…')
    .replace(NAMES, (name) => keep(name.replace(UUID, '…').replace(ID_IN_NAME, '#')))
    .replace(HTTP_STATUS, keep);
  return tidied(
    withoutValues(marked).replace(PLACEHOLDERS, (mark) => kept[mark.charCodeAt(0) - FIRST_PLACEHOLDER] ?? ''),
  );
}

/**
 * The cause under which a stored dead letter is counted. Releases before 1.3.0 removed names and statuses, too, so one of their keys may stand
 * for errors that differ in these.
 */
export function causeUnder(key: string, death: { reason: string; errorKind: string; errorMessage: string }): string {
  const { reason, errorKind, errorMessage } = death;
  const isCurrent = key === causeKey(reason, errorKind, errorMessage);
  return isCurrent ? causeOf(errorMessage) : tidied(withoutValues(errorMessage));
}

const tidied = (text: string): string => text.replace(/\s+/g, ' ').trim().slice(0, LONGEST).toWellFormed();

function withoutValues(errorMessage: string): string {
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
  return rest;
}

/** A UUID that all dead letters with the same cause share. */
export const causeKey = (reason: string, errorKind: string, errorMessage: string): string =>
  latestHashOf(`${reason}\n${errorKind}\n${latestCauseOf(errorMessage)}`);
const latestHashOf = rememberingLast(hashOf);
const latestCauseOf = rememberingLast(causeOf);
