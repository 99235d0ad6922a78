// Tokenizes user-supplied SQL just enough to tell keywords from comments and quoted text.

/** Matches one SQL token. For block comments and dollar-quoted strings, it matches only the opening delimiter. Names may contain dollar signs. */
const TOKEN =
  /--[^\n\r]*|\/\*|e'(?:[^'\\]|\\.|'')*'|(?:'[^']*')+|"[^"]*"|\$(?:[a-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$|[a-z_\u0080-\uffff][\w$\u0080-\uffff]*|\S/gis;

/** Splits SQL into lowercase tokens, dropping comments. Dollar-quoted strings are converted to single-quoted strings. */
export function tokensOf(text: string): string[] {
  const found: string[] = [];
  const tokens = new RegExp(TOKEN);
  for (let match = tokens.exec(text); match; match = tokens.exec(text)) {
    const [token] = match;
    if (token === '/*') tokens.lastIndex = endOfComment(text, tokens.lastIndex);
    else if (token.length > 1 && token.startsWith('$')) {
      const end = text.indexOf(token, tokens.lastIndex);
      const quoted = text.slice(tokens.lastIndex, end < 0 ? undefined : end);
      tokens.lastIndex += quoted.length + token.length;
      found.push(`'${quoted.replaceAll("'", "''")}'`);
    } else if (!token.startsWith('--')) found.push(token);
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
