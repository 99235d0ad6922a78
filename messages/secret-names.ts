// Guesses from its name whether a column or table contains secrets.

const SECRET =
  /(^|_)((passw(or)?d|pwd?|jwt|cvv|cvc|(credit_?)?card_?number|(t?otp|mfa)_?seed|(access|refresh|auth|api|session|client)(token|secret)|passphrase|secret|token|salt|t?otp|credential|(api|private|secret|access|encryption|signing|session)_?key|(backup|recovery)_code)s?)(_?(hash|hashed|digest|encrypted|enc|ciphertext|pem))?$/;

/** Prefixes and suffixes that migrations use for old or temporary columns and tables. */
const VERSION = /^(old|new|tmp|temp|legacy|prev|previous|orig|original|backup|bak|copy|v?\d*)$/;

const wordsOf = (name: string): string[] =>
  name
    .split(/[_ -]|(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])|(?<=[a-z]{2})(?=\d)/)
    .map((word) => word.toLowerCase());

/** `passwordHash`, `password_hash2` and `old_password_hash` all become `password_hash`. */
export const baseNameOf = (name: string): string =>
  wordsOf(name)
    .filter((word) => !VERSION.test(word))
    .join('_') || name;

/** Whether a name suggests a secret. True for `passwordHash`, false for `token_type`. */
export const looksSecret = (name: string): boolean =>
  SECRET.test(wordsOf(name).join('_')) || SECRET.test(baseNameOf(name));

/** Strings, bytes, JSON, arrays and composite types can hold any value. `category` is as in `pg_type.typcategory`. */
export const holdsAnything = ({ category = 'S' }: { category?: string }): boolean => 'SUAC'.includes(category);

/** A numeric column with a plural name, such as `tokens`, is a count rather than a secret. */
export const isSecretColumn = (column: { name: string; category?: string }): boolean =>
  looksSecret(column.name) && (holdsAnything(column) || (column.category === 'N' && !column.name.endsWith('s')));
