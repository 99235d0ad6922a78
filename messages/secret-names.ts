// Guesses what a column or a table contains from its name.

const SECRET =
  /(^|_)((passw(or)?d|pwd?|jwt|cvv|cvc|(credit_?)?card_?number|(t?otp|mfa)_?seed|(access|refresh|auth|api|session|client)(token|secret)|passphrase|secret|token|salt|t?otp|credential|(api|private|secret|access|encryption|signing|session)_?key|(backup|recovery)_code)s?)(_?(hash|hashed|digest|encrypted|enc|ciphertext|pem))?$/;

/** Words that migrations add to the name of an old or temporary version of a column or table. */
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

/** Whether a name suggests a secret, as `passwordHash` does, but not `token_type`. */
export const looksSecret = (name: string): boolean =>
  SECRET.test(wordsOf(name).join('_')) || SECRET.test(baseNameOf(name));
