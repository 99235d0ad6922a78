import { CAUSED_BY, cleanDescription } from '../runtime/errors.ts';
import { rememberingLast } from '../runtime/remembering.ts';
import { hashOf } from './body.ts';
import { LONGEST_MESSAGE, OMISSION, storableError } from './failure.ts';
import { withoutIds } from './ids.ts';

/** The maximum length, in characters, of a cause: the normalized error text by which dead letters are grouped. */
const LONGEST = 300;

const QUOTES = /["'`“„«‘]/;
/** Matches quoted text, even if the closing quote was cut off. Also matches the input excerpt in `JSON.parse` errors. */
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
/** Matches quoted identifiers, recognized by the surrounding words. All other quoted text is treated as a value. */
const NAMES = new RegExp(
  [
    // Table, column and constraint names in PostgreSQL errors, which may contain spaces.
    String.raw`(?<=\b(?:relation|table|column|constraint) )"[\p{L}_][\p{L}\p{N}_$. -]{0,126}"`,
    // Names in errors from PostgreSQL, Node.js, Ajv, TypeBox, Zod and Valibot.
    String.raw`(?<=\b(?:[Tt]able|[Cc]olumn|[Tt]ype|[Ff]ield|[Pp]roperty|constraint|index|domain|enum|schema|function|view|sequence|trigger|policy|` +
      String.raw`parameter|format|module|package|Unrecognized keys?:|Unrecognized key\(s\) in object:|Invalid key: Expected) )${QUOTED_NAME}`,
    String.raw`(?<=\((?:reading|setting) |destructure property '[^']{1,127}' of )${QUOTED_NAME}`,
    `${QUOTED_NAME}(?= (?:argument|property|field) (?:must|is)\\b| is required)`,
    // JSON-formatted errors, such as Zod's.
    String.raw`"(?:code|error|expected|format|validation)": ?"[a-z_]{1,64}"`,
    String.raw`"path": ?\[(?:\s*(?:"${NAME}"|\d+),?)*\s*\]`,
  ].join('|'),
  'gu',
);
const HTTP_STATUS = new RegExp(
  [
    String.raw`(?<=(?:\bHTTP(?:/[\d.]+)?(?: error)?|\b(?:http_?)?status(?:[ _]?code)?|\bresponse code)[ :=(]{1,2})[1-5]\d\d(?![.,]?\w)`,
    String.raw`"status(?:_?code)?": ?[1-5]\d\d\b`,
    // Exclude numbers followed by a unit, which are quantities rather than status codes.
    String.raw`(?<=^|\b(?:answered|answers|respond(?:ed|s)|returned|replied|failed|error)(?: with)?[ :]{1,2})[45]\d\d` +
      String.raw`(?![.,]?\w| ?(?:ms|s|bytes|rows|items|results|times)\b)`,
    String.raw`(?<![\w.,])[45]\d\d(?= \(?(?:Bad (?:Request|Gateway)|Unauthorized|Forbidden|Not Found|Conflict|Unprocessable|Too Many Requests|` +
      String.raw`Internal Server|Service Unavailable|Gateway Time))`,
  ].join('|'),
  'gi',
);
/** Matches row values in PostgreSQL error details, where they appear unquoted. */
const VALUES_OF_ROW =
  /(?<=\)(?:=| = )\(|Failing row contains \().*(?=\)(?:\.?$| already| is | conflicts))|(?<=\)=\(|Failing row contains \().*/gs;
/** Matches a year or ID embedded in an identifier, such as a partition name. */
const ID_IN_NAME =
  /(?<![\p{L}\p{N}])(?:\d{3,}|(?<=\s)\d+|(?=(?:\p{L}*\d){2})(?!\p{L}+\d{1,3}(?![\p{L}\p{N}]))[\p{L}\p{N}]{7,})(?![\p{L}\p{N}])/gu;
/** While we strip values from an error message, these 32 reserved Unicode code points stand in for the names that we want to keep. */
const PLACEHOLDERS = /[\ufdd0-\ufdef]/g;
const FIRST_PLACEHOLDER = 0xfdd0;
const MAX_NAMES = 32;

/** Patterns for identifiers in Prisma, MySQL, Python and Java errors. */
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
  // Email redaction turns o'brien@example.com into o'…, so remove the remaining prefix too.
  [/\b[\w.]+'…/g, '…'],
];
/** Collapses lists and objects whose values have all been stripped, so that errors that differ only in the number of items group together. */
const LISTS: Rule[] = [
  [/(?<=[#…])(?:, ?[\w$-]*[#…]+(?![\w#…]|: ?[#…]))+/g, ''],
  [/(\([^()]*\))(?:, ?\1)+/g, '$1'],
  [/\{ ?…(?:[\s#…:,[\]{}]|true|false|null|none)*\}/gi, '{…}'],
];
/** Matches URL, request and file paths. Skips other paths, such as `/address/zip`, which may identify a field. */
const PATH =
  /(?:(?<=:\/\/[^\s/]*|\b(?:GET|POST|PUT|PATCH|DELETE|HEAD|url:) )\/|(?<![\w/:])\/(?=(?:tmp|var|home|mnt|srv|Users|uploads)\/|\S*\/[^\s/]*\.\w{2,4}\b)|(?<=\b[A-Z]:)\\)[^\s,;:)\]>?]*/g;

/** Reduces a path to its first resource, plus any action after the resource ID, as in `/v1/orders/#/refund`. */
function routeOf(path: string): string {
  // Keep source file paths, which show where the error occurred.
  if (/\.(?:[cm]?[jt]s|py|php|rb|go)$/.test(path)) return path;
  if (/^\/[^/]*\.\w{2,4}…?$/.test(path)) return '/#';
  const [, resource = '', rest = ''] = /^((?:\/(?:api|rest|v\d+)(?=\/))*.[^/\\]*)(.*)/.exec(path) ?? [];
  return /^(?:\/|\/[#…]+(?:\/[a-z_]+…?)?)?$/.test(rest.replace(/^\/(?:[a-z]+_#|\d+)/, '/#')) ? path : `${resource}/#`;
}

/**
 * Normalizes an error message by replacing values, times, IDs and numbers, so that repeats of the same error produce the same string. Preserves HTTP
 * statuses and table, column, constraint, type and field names. In a cause chain, only the outermost and innermost errors are kept.
 */
export function causeOf(errorMessage: string): string {
  const text = errorMessage.length < LONGEST_MESSAGE ? errorMessage : withoutCutItem(errorMessage);
  const [outer = '', ...inner] = cleanDescription(text).split(CAUSED_BY);
  const causes = [outer, ...inner.slice(-1)].map(causeOfOne);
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
  // If truncation removed a closing quote, process the text on each side of the cut separately. Otherwise, all the rest would count as quoted.
  const isBalanced = error.split(/(?<!\\)"/).length % 2 === 1;
  const causes = (isBalanced ? [complete.join(': ')] : complete).map((part) =>
    keepingNames(part, ALL_NAMES, (rest) => applied(PARAMETERS, withoutIds(rest).replace(PATH, routeOf))),
  );
  return applied(LISTS, causes.join(': ').replace(/\s+/g, ' ').trim());
}

/** Strips the values from an error, but keeps more of its wording than `causeOf` does. */
export const outlineOf = (errorMessage: string): string =>
  keepingNames(errorMessage, NAMES).replace(/\s+/g, ' ').trim().slice(0, LONGEST).toWellFormed();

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

function withoutValues(errorMessage: string, withoutParameters: (text: string) => string): string {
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

/** Returns the UUID used to group dead letters by cause. It is stored, so a change of `causeOf` needs a migration that computes it again. */
export const causeKey = (reason: string, errorKind: string, errorMessage: string): string =>
  latestHashOf(`${reason}\n${errorKind}\n${latestCauseOf(errorMessage)}`);
const latestHashOf = rememberingLast(hashOf);
/** Like `causeOf`, but fast if the same error repeats. */
export const latestCauseOf = rememberingLast(causeOf);
