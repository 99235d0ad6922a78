import { rememberingLast } from '../runtime/remembering.ts';
import { hashOf } from './body.ts';
import { CAUSED_BY, LONGEST_MESSAGE, OMISSION, storableError } from './failure.ts';
import { withoutIds } from './ids.ts';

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
    // In these positions, a number that is followed by a unit is a quantity, not a status.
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
const MAX_NAMES = 32;

/** The names in the errors of Prisma, MySQL, Python and Java. */
const LIBRARY_NAMES = [
  String.raw`(?<=Invalid )\x60[\w.$]+\(\)\x60|(?<=fields: )\([\w\x60", ]+\)`,
  String.raw`(?<=\b(?:[Aa]rgument:?|constraint:|field:|for key|attribute|KeyError:|module named) |KeyError\()${QUOTED_NAME}`,
  String.raw`${QUOTED_NAME}(?= object | is not defined)|(?<=Cannot invoke )"[\w.$]+\([\w.$, ]*\)"`,
];
const ALL_NAMES = new RegExp([NAMES.source, ...LIBRARY_NAMES].join('|'), 'gu');

type Rule = readonly [pattern: RegExp, replacement: string];
const applied = (rules: readonly Rule[], text: string): string =>
  rules.reduce((rest, rule) => rest.replace(...rule), text);

/** Strips stack frames and other noise around an error, and unquotes nested error messages. */
const UNWRAPPING: Rule[] = [
  [/\n[ \t]+(?:at [\w$<].*[\d)\]]|\.\.\. \d+ (?:more|common frames omitted))(?=\r?\n|$)/g, ''],
  // Prisma quotes the source code and the arguments before its reason.
  [/(?<=\(\)` invocation)(?::| in)\n(?:.*\n(?=\S))?/s, ': '],
  // The statement in an error of Drizzle varies with the rows and their columns.
  [/(?<=Failed query: )(?=(\w+)).{0,250}?\b(?:into|from|update) (?:"\w+"\.)?["`]?(\w+).*?(?=\nparams: |$)/is, '$1 $2'],
  [/(?<=Failed query: \w+) .{250}.*?(?=\nparams: |$)/s, ''],
  [/\nparams: .*?(?=: \p{L}|$)/su, ''],
  [/"(message|detail|error|error_description)": ?"((?=[^"]* )(?:[^"\\]|\\[^"])*)"/g, '$1: $2'],
  [/^([\w.]+(?:Error|Exception))\((['"])(.* .*)\2,?\)$/, '$1: $3'],
  [/"(https?:\/\/[^\s"]+)"/g, '$1'],
];
/** Values that are recognized by their context, such as query strings, `name=value` pairs and file names. */
const PARAMETERS: Rule[] = [
  [/(?<=[\p{L}\p{N}/#…])\?[^\s=]+=\S*/gu, '…'],
  [
    /\b(?!(?:\w*(?:code|status|state|type)|err(?:or|no)?|reason|message|msg|field|column)=)(\w+=)[\p{L}_][^\s,;:&)\]}]*/giu,
    '$1#',
  ],
  [
    /(?<=(?:\b(?:id|user|customer|account|tenant|order|invoice|booking|sku|reference|coupon)|_id):? )\p{L}+\d[\p{L}\d]*/giu,
    '#',
  ],
  [
    /(?<![^\s(=])(?!data\.)[\p{L}\p{N}_#…][\p{L}\p{N}_#….%/-]*\.(?:pdf|csv|xlsx?|docx?|txt|png|jpe?g|gif|webp|mp[34]|tmp)\b(?![.(]\w| must| is not a function)/giu,
    '#',
  ],
  // The beginning of an address such as o'brien@example.com.
  [/\b[\w.]+'…/g, '…'],
];
/** Collapses lists and objects that contain only placeholders, so that their size does not affect the cause. */
const LISTS: Rule[] = [
  [/(?<=[#…])(?:, ?[\w$-]*[#…]+(?![\w#…]|: ?[#…]))+/g, ''],
  [/(\([^()]*\))(?:, ?\1)+/g, '$1'],
  [/\{ ?…(?:[\s#…:,[\]{}]|true|false|null|none)*\}/gi, '{…}'],
];
/** The path of a URL, a request or a file. Other paths, such as `/address/zip`, may name a field. */
const PATH =
  /(?:(?<=:\/\/[^\s/]*|\b(?:GET|POST|PUT|PATCH|DELETE|HEAD|url:) )\/|(?<![\w/:])\/(?=(?:tmp|var|home|mnt|srv|Users|uploads)\/|\S*\/[^\s/]*\.\w{2,4}\b)|(?<=\b[A-Z]:)\\)[^\s,;:)\]>?]*/g;

/** Keeps the first resource of a path, and an action that follows its ID, as in `/v1/orders/#/refund`. */
function routeOf(path: string): string {
  // The location of an error in the source code is not a parameter.
  if (/\.(?:[cm]?[jt]s|py|php|rb|go)$/.test(path)) return path;
  if (/^\/[^/]*\.\w{2,4}…?$/.test(path)) return '/#';
  const [, resource = '', rest = ''] = /^((?:\/(?:api|rest|v\d+)(?=\/))*.[^/\\]*)(.*)/.exec(path) ?? [];
  return /^(?:\/|\/[#…]+(?:\/[a-z_]+…?)?)?$/.test(rest.replace(/^\/(?:[a-z]+_#|\d+)/, '/#')) ? path : `${resource}/#`;
}

/**
 * Replaces values, times, IDs and numbers in an error message, so that occurrences of the same error have the same text. It keeps the names of
 * tables, columns, constraints, types and fields, and HTTP statuses. For a chain of errors, it keeps the outermost and the innermost error.
 */
export function causeOf(errorMessage: string): string {
  const text = errorMessage.length < LONGEST_MESSAGE ? errorMessage : withoutCutItem(errorMessage);
  const [outer = '', ...inner] = text.split(CAUSED_BY);
  const chain = inner.length === 0 ? [outer] : [outer.replace(/\nparams: .*/s, ''), ...inner.slice(-1)];
  const causes = chain.map(causeOfOne);
  const whole = causes.join(': ');
  return whole.length <= LONGEST
    ? whole.toWellFormed()
    : storableError(causes.join(CAUSED_BY), LONGEST).replaceAll('\n', ' ');
}

/** Drops the last item of a truncated list, because the patterns would not match a partial value. */
const withoutCutItem = (text: string): string => text.replace(/, ?[\w@.$-]*$/, '');

function causeOfOne(error: string): string {
  const parts = applied(UNWRAPPING, `${error}\n`.endsWith(OMISSION) ? withoutCutItem(error) : error).split(OMISSION);
  const complete = parts.map((part, n) => (n < parts.length - 1 ? withoutCutItem(part) : part));
  // If truncation removed a closing quote, the parts are processed separately, so that the open quote does not swallow the rest.
  const isBalanced = error.split(/(?<!\\)"/).length % 2 === 1;
  const causes = (isBalanced ? [complete.join(': ')] : complete).map((part) =>
    keepingNames(part, ALL_NAMES, (rest) => applied(PARAMETERS, withoutIds(rest).replace(PATH, routeOf))),
  );
  return applied(LISTS, causes.join(': ').replace(/\s+/g, ' ').trim());
}

/** An error without its quotations and numbers. Release 1.3.0 derived its keys from this text, so it must not change. */
export const outlineOf = (errorMessage: string): string => tidied(keepingNames(errorMessage, NAMES));

function keepingNames(errorMessage: string, names: RegExp, withoutParameters = (text: string) => text): string {
  const kept: string[] = [];
  const keep = (text: string) =>
    kept.length < MAX_NAMES ? String.fromCharCode(FIRST_PLACEHOLDER + kept.push(text) - 1) : text;
  const marked = errorMessage
    .replace(PLACEHOLDERS, '')
    .replace(VALUES_OF_ROW, '…')
    .replace(names, (name) => keep(withoutParameters(name.replace(UUID, '…')).replace(ID_IN_NAME, '#')))
    .replace(HTTP_STATUS, keep);
  return withoutValues(marked, withoutParameters).replace(
    PLACEHOLDERS,
    (mark) => kept[mark.charCodeAt(0) - FIRST_PLACEHOLDER] ?? '',
  );
}

/**
 * The cause under which a stored dead letter is counted. For a key from an earlier release, it returns that release's wording, which all dead
 * letters with the key share.
 */
export function causeUnder(key: string, death: { reason: string; errorKind: string; errorMessage: string }): string {
  const { reason, errorKind, errorMessage } = death;
  const causes = [causeOf(errorMessage), outlineOf(errorMessage)];
  // Releases before 1.3.0 removed names and statuses, too.
  return (
    causes.find((cause) => key === hashOf(`${reason}\n${errorKind}\n${cause}`)) ?? tidied(withoutValues(errorMessage))
  );
}

const tidied = (text: string): string => text.replace(/\s+/g, ' ').trim().slice(0, LONGEST).toWellFormed();

function withoutValues(errorMessage: string, withoutParameters = (text: string) => text): string {
  let rest = errorMessage;
  if (QUOTES.test(rest)) {
    rest = rest.replace(QUOTED, '…').replace(SINGLE_QUOTED, '…').replace(SINGLE_QUOTED_CUT, '…');
  }
  rest = rest.replace(UUID, '…');
  if (rest.includes('://')) rest = rest.replace(LOGIN_OF_URL, '…').replace(QUERY_OF_URL, '…');
  if (rest.includes('@')) rest = rest.replace(MAIL_ADDRESS, '…');
  for (const varying of [ISO_TIME, DATE_IN_WORDS, IPV6_ADDRESS]) rest = rest.replace(varying, '#');
  rest = withoutParameters(rest);
  return rest.replace(LONG_ID, '#').replace(NUMBER, '#');
}

/** A UUID that all dead letters with the same cause share. */
export const causeKey = (reason: string, errorKind: string, errorMessage: string): string =>
  latestHashOf(`${reason}\n${errorKind}\n${latestCauseOf(errorMessage)}`);
const latestHashOf = rememberingLast(hashOf);
const latestCauseOf = rememberingLast(causeOf);
