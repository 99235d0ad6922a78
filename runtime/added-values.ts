// PostgreSQL and its clients write values into their errors, even from columns that the caller has never read. These rules remove them.
// Most need only the text, because applications copy such messages into their own errors. A value can contain any character, so each rule
// reaches as far as the value could.
import { stripVTControlCharacters } from 'node:util';

export const HIDDEN = '[hidden]';

type Rule = readonly [pattern: RegExp, replacement: string];

/** The quotes are escaped where Prisma prints the structure of an error. */
const QUOTED = String.raw`\\?"(?!\[hidden\]")(?:.*"|.*)`;
const quotedAfter = (...words: string[]): Rule => [new RegExp(`(${words.join('|')})${QUOTED}`, 's'), `$1"${HIDDEN}"`];

/**
 * The beginnings of what Node's `inspect` prints for a primary key: a string, a number, a date, a buffer, or an instance of a class. We
 * cannot tell a number from an HTTP status, so 404 and 410 stay, as in "Page not found (404)".
 */
const INSPECTED = String.raw`['"\x60]|(?!404\)|410\))-?\d[\d.e+]*n?\)|\d{4}-\d\d-\d\dT|<Buffer |<ref |\[Object: |(?:new )?[A-Z]\w*(?:\(\d+\))?(?: [{[]\s|\(['"])`;

const RULES: Rule[] = [
  // Prisma prints a source excerpt and the arguments of the call before the actual error.
  [/(?<=\(\)` invocation)(?::\n\n\{\n[^]*\n\}\n\n|(?::| in\n.*)\n(?:(?:[ →+?\d].*)?\n)*)/, ': '],
  // PostgreSQL's further fields, as MikroORM, Prisma and libpq append them.
  [/(?:\n - (?:detail|hint): |\n(?:DETAIL|HINT|CONTEXT): |, detail: Some\().*/s, ''],
  [
    /(Failing row contains \(|\b[Kk]ey (?:of the failing row contains )?\(.{1,500}?\) ?= ?\()(?!\[hidden\]\))(?:.*(?=\)(?:\.|$| already| is | conflicts))|.*)/s,
    `$1${HIDDEN}`,
  ],
  quotedAfter(
    String.raw`invalid input (?:syntax|value) for [^:\n]{1,200}: `,
    String.raw`malformed \w+ literal: `,
    '(?:field value|displacement|timestamp|date) out of range: ',
    '(?:invalid cidr value|in tsquery|in tsvector): ',
    String.raw`invalid value (?=\\?".{0,200}" for \\?"[A-Z])`,
    String.raw`time zone (?=\\?".{0,200}" not recognized)`,
    `at or near (?=\\\\?"E?')`,
  ),
  [/\\?"[^"]*"(?= is out of range for type )/, `"${HIDDEN}"`],
  // TypeORM and MikroORM print the conditions of a search, and MikroORM an invalid entity or value.
  [/(entity of type "[^"]+" matching: |\nentity: (?=\w+ \{)).*/s, `$1${HIDDEN}`],
  [new RegExp(String.raw`(\w not found )\((?:[{[]\s|${INSPECTED}).*`, 's'), `$1${HIDDEN}`],
  [/(Wrong number of \S+ entities found for query )(?:.*(?=, expected exactly one)|.*)/s, `$1${HIDDEN}`],
  [/(\b[A-Z]\w* \().*(?=\) failed to load property ')/s, `$1${HIDDEN}`],
  [/(Trying to set \S+ of type '\w+' to ).*(?= of type ')/s, `$1${HIDDEN}`],
];

/** The SQLSTATEs of invalid values. The one that is left out is about settings and arguments, and quotes their names. */
const DATA_EXCEPTION = /^22(?!023)/;
/** The value in such an error, in any language of the server. */
const TRANSLATED_VALUE: Rule = [/(?<=[:：] ?)["“].*["”]|[»«].*[«»]/s, `"${HIDDEN}"`];

/** The beginnings of statements that cannot be mistaken for a sentence. */
const STATEMENT = new RegExp(
  String.raw`\b(?:select\s+(?:distinct\s+)?(?:[*']|"\w+"[.,]|[\w.]+\(|[\w".]+(?:,\s*[\w".]+)*\s+from\s+\S+\s+where\s)|` +
    String.raw`insert\s+into\s+\S+\s*(?:\(|values\b|select\b)|update\s+(?:\S+\s+){1,3}set\s+\S+\s*=|` +
    String.raw`delete\s+from\s+(?:\S+\s+){1,3}where\s|with\s+(?:recursive\s+)?\S+\s+as\s+\()`,
  'i',
);
/** PostgreSQL's own messages don't begin like this, so in its errors, a client has put a statement first. */
const FIRST_WORD =
  /^[\s(]*(?:--|\/\*|(?:select|insert|update|delete|merge|with|values|call|do|create|alter|set|copy|explain)\s(?!or (?:update|delete) ))/i;
/** Matches literals and comments. It also captures quoted names, because an apostrophe in them does not begin a literal. */
const LITERAL = /("[^"]*")|--.*\n|\/\*[^]*?\*\/|'[^']*'|\$(\w*)\$[^]*?\$\2\$/g;
/** The last dash ends the statement, unless only words come before it. An earlier one is usually a subtraction. */
const UP_TO_DASH = /^(.*?) - (?=(?:\p{L}[\p{L} ,.:]* - ){0,3}(?!.*? - ))/su;

/** Reduces a statement to its verb and its table. */
function summaryOf(sql: string): string {
  const bare = withoutLiterals(sql);
  const [, table = ''] = /^.{0,250}?\b(?:into|from|update) (?:"\w+"\.)?["`]?(\w+)/is.exec(bare) ?? [];
  return `Failed query: ${/\w+/.exec(bare)?.[0] ?? ''} ${table}`.trimEnd();
}

const withoutLiterals = (sql: string): string => sql.replace(LITERAL, (_, name?: string) => name ?? "''");

/** The fields of an error that show whether it comes from PostgreSQL. */
interface Origin {
  code?: unknown;
  routine?: unknown;
}

/** Removes the values that PostgreSQL or one of its clients has added to the message of one error. Names, such as a constraint's, stay. */
export function withoutAddedValues(message: string, { code, routine }: Origin = {}): string {
  // The text of a `raise` is the application's own.
  const isOfServer = routine !== undefined && routine !== 'exec_stmt_raise';
  const rules = isOfServer && DATA_EXCEPTION.test(String(code)) ? [...RULES, TRANSLATED_VALUE] : RULES;
  const applyRules = (text: string) => rules.reduce((rest, rule) => rest.replace(...rule), text);
  // Prisma's pretty format has colors.
  const plain = message.includes(' invocation') ? stripVTControlCharacters(message) : message;
  // Drizzle prints the statement and its parameters. Its cause has the reason.
  const text = plain.replace(/Failed query: (.*?)\nparams: .*/s, (_, sql: string) => summaryOf(sql));
  // Knex and MikroORM print the statement, often with its values, then a dash and the reason.
  if (!text.includes(' - ')) return applyRules(text);
  const start = isOfServer && FIRST_WORD.test(text) ? 0 : text.search(STATEMENT);
  const before = text.slice(0, start);
  // If a rule applies earlier, the statement is part of a value.
  if (start < 0 || applyRules(before) !== before) return applyRules(text);
  const rest = applyRules(withoutLiterals(text.slice(start)));
  const [head = '', sql = ''] = UP_TO_DASH.exec(rest) ?? [];
  return /['\d]/.test(sql) ? `${before}${summaryOf(sql)}: ${rest.slice(head.length)}` : applyRules(text);
}
