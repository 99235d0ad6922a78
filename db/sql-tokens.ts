// Tokenizes user-supplied SQL just enough to tell keywords from comments and quoted text.

/** Matches one SQL token. For block comments and strings, it matches only the opening delimiter. Names may contain dollar signs. */
const TOKEN =
  /--[^\n\r]*|\/\*|e?'|"[^"]*"|\$(?:[a-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$|[a-z_\u0080-\uffff][\w$\u0080-\uffff]*|\S/gis;

/** Splits SQL into lowercase tokens, dropping comments. Dollar-quoted strings are converted to single-quoted strings. */
export function tokensOf(text: string): string[] {
  const found: string[] = [];
  const tokens = new RegExp(TOKEN);
  for (let match = tokens.exec(text); match; match = tokens.exec(text)) {
    const [token] = match;
    if (token.startsWith('--')) continue;
    if (token === '/*') tokens.lastIndex = endOfComment(text, tokens.lastIndex);
    else if (token.endsWith("'")) {
      tokens.lastIndex = endOfString(text, tokens.lastIndex, token.length > 1);
      found.push(text.slice(match.index, tokens.lastIndex));
    } else if (token.length > 1 && token.startsWith('$')) {
      const end = text.indexOf(token, tokens.lastIndex);
      const quoted = text.slice(tokens.lastIndex, end < 0 ? undefined : end);
      tokens.lastIndex += quoted.length + token.length;
      found.push(`'${quoted.replaceAll("'", "''")}'`);
    } else found.push(token);
  }
  return found.map((token) => token.toLowerCase());
}

/** Splits SQL into normalized statements: tokens are separated by spaces, and each string or quoted name becomes a question mark. */
export const statementsIn = (text: string): string[] =>
  tokensOf(text)
    .map((token) => (/['"]/.test(token) ? '?' : token))
    .join(' ')
    .split(';')
    .flatMap((statement) => statement.trim() || []);

/** Returns the offset just past a string. A single regex would overflow its stack on a literal of some megabytes. */
function endOfString(text: string, from: number, hasEscapes: boolean): number {
  const marks = hasEscapes ? /\\.|''?/gs : /''?/g;
  marks.lastIndex = from;
  for (let mark = marks.exec(text); mark; mark = marks.exec(text)) if (mark[0] === "'") return marks.lastIndex;
  return text.length;
}

/** Returns the offset just past a block comment, allowing for nested comments. */
function endOfComment(text: string, from: number): number {
  const marks = /\/\*|\*\//g;
  marks.lastIndex = from;
  for (let depth = 1; depth > 0;) {
    const mark = marks.exec(text);
    if (!mark) return text.length;
    depth += mark[0] === '/*' ? 1 : -1;
  }
  return marks.lastIndex;
}
