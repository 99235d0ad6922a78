// Distinguishes generated IDs from names. There are too many ID formats to list, so this checks whether a token looks like words.

/** Letter pairs that are common in English words and identifiers. */
const COMMON_PAIR = new RegExp(
  'a[bcdfgiklmnprstuvwxy]|b[aeijlorsuy]|c[acehiklorstuy]|d[abdeilorsuy]|e[a-gil-y]|f[aefilortuy]|g[aeghilnorsu]|h[aehiort]|i[a-gl-tvxz]|j[eos]|k[eis]|' +
    'l[adeilostuy]|m[abeilmopsu]|n[ac-gik-pr-v]|o[a-dfgik-pr-w]|p[aehiloprstu]|q[lu]|r[ac-gik-pr-vy]|s[acefhik-mo-qstuy]|t[acehilmoprstuy]|' +
    'u[a-gil-nprst]|v[aeio]|w[aehinors]|x[ceipt]|y[einpst]|z[ae]',
);
const PIECE = /[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g;
/** Matches words with optional trailing digits, as in `sha256_digest` or `ERR_HTTP2_STREAM`. */
const PLAIN_NAME = /^(?:[A-Z]?[a-z]*\d*(?:[_-][A-Z]?[a-z]*\d*)*|[A-Z]*\d*(?:[_-][A-Z]*\d*)*)$/;

const PADDED_BASE64 = /(?<![\w+/])(?:[a-z\d+/]{4}){4,}[a-z\d+/]{2}[a-z\d+/=]=(?![^\s,;:)])/gi;
const QUANTITY = /^-?\d+[a-zA-Z]{1,5}$/;

/** Whether a token looks randomly generated. Scores its digits, case changes and unusual letter pairs against a limit that grows with its length. */
function isRandom(token: string, limit = 2 + token.length * 0.15): boolean {
  if (token.length < 6 || QUANTITY.test(token) || ((token.length < 14 || /[_-]/.test(token)) && PLAIN_NAME.test(token)))
    return false;
  let oddities = 0;
  for (const piece of token.match(PIECE) ?? []) {
    if (/\d/.test(piece)) oddities += piece.length / 2 + 0.5;
    else if (piece.length < 3) oddities += 1 / piece.length;
    else if (/[A-Z]$/.test(piece) && /[a-z]/.test(token)) oddities += 0.5;
    const letters = /\d/.test(piece) ? '' : piece.toLowerCase();
    for (let at = 2; at <= letters.length; at += 1) if (!COMMON_PAIR.test(letters.slice(at - 2, at))) oddities += 1;
  }
  return oddities >= limit;
}

function withoutId(token: string): string {
  // Split off a prefix such as `cus_`. Try a 21-character Nano ID first, because its own `_` or `-` could be mistaken for the end of a prefix.
  const [, prefix = '', rest = ''] =
    /^((?:[a-z]+[_-])*)([\w-]{21})$/.exec(token) ?? /^((?:[a-z]{2,}[_-]|[A-Z]{2,}-)*)(.*)/.exec(token) ?? [];
  // A token shaped like a Stripe ID is rarely a real name, so it needs less evidence to count as random.
  if (isRandom(rest, /^[a-z]{2,5}_(?=.*[A-Z])[a-zA-Z\d]{14,}$/.test(token) ? 2 : undefined)) return `${prefix}#`;
  if (/^[A-Z]{2,5}-[A-Z\d]{5,}$/.test(token)) return token.replace(/-.*/, '-#');
  return token.replace(/(?<=\p{L})\d{6,}/gu, '#');
}

/** Replaces IDs with `#`, keeping prefixes such as `cus_`. */
export const withoutIds = (text: string): string => text.replace(PADDED_BASE64, '#').replace(/[\w-]{6,}/g, withoutId);
