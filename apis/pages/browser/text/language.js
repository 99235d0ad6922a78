import { LACKING, reword } from './project.js';

/** @import { Texts } from './texts.js' */
/** @typedef {keyof typeof import('./texts.js').texts} TextKey */

/** Picks the first supported language, or English. @param {readonly string[]} wanted as in `navigator.languages` */
export function chooseLocale(wanted) {
  for (const tag of wanted) {
    if (/^pt\b/i.test(tag)) return 'pt-BR';
    if (/^en(-[a-z\d]{2,8})*$/i.test(tag)) return tag;
  }
  return 'en';
}

/** Creates a formatter lazily, since creating them all at startup takes tens of milliseconds. @template T @param {() => T} make */
function once(make) {
  /** @type {T | undefined} */
  let made;
  return () => (made ??= make());
}

/** @template {Texts} T @param {T} texts @param {string} locale */
export function createText(texts, locale, lacking = LACKING) {
  const language = locale === 'pt-BR' ? 1 : 0;
  const numbers = once(() => new Intl.NumberFormat(locale));
  /** Looks up a translation, and returns the fallback text if there is none. @param {string} key @param {string} otherwise */
  function known(key, otherwise) {
    const usual = Object.hasOwn(texts, key) && texts[key]?.[language];
    return usual ? reword(key, usual, language, lacking) : otherwise;
  }
  /** @param {string} template @param {Record<string, string | number>} values */
  const fill = (template, values) =>
    template.replace(/\{(\w+)\}/g, (whole, /** @type {string} */ name) => String(values[name] ?? whole));
  return {
    known,
    /** Returns a source's display name. @param {string} name */
    source: (name) => known(`source.${name}`, name),
    /** Like `source`, but empty for `sendIn`, which is the usual way to send and would only be noise. @param {string} name */
    notableSource: (name) => (name === 'ingestion:send-in' ? '' : known(`source.${name}`, name)),
    /** Says why a letter is dead. Those of other programs all have the same `reason`. @param {{ reason: string, death?: string | undefined }} letter */
    reason: ({ reason, death }) =>
      known(death && reason === 'attempts_exhausted' ? `death.${death}` : `reason.${reason}`, reason),
    /** @param {keyof T & string} key @param {Record<string, string | number>} [values] */
    text: (key, values = {}) => fill(known(key, key), values),
    /**
     * Returns the singular or plural form of a string. The placeholder `{n}` becomes the formatted number, unless `values.n` is set.
     * @param {keyof T & string} key @param {number} n @param {Record<string, string | number>} [values]
     */
    count: (key, n, values = {}) => {
      const form = n === 1 ? '$1' : '$2';
      const template = known(key, key).replace(/\{([^{}|]+)\|([^{}|]+)\}/g, form);
      return fill(template, { n: numbers().format(n), ...values });
    },
  };
}
/** @typedef {ReturnType<typeof createText<typeof import('./texts.js').texts>>} Text */

/** @param {string} locale */
export function createFormats(locale) {
  const numbers = (/** @type {Intl.NumberFormatOptions} */ how) => once(() => new Intl.NumberFormat(locale, how));
  const whole = numbers({ maximumFractionDigits: 0 });
  const one = numbers({ maximumFractionDigits: 1 });
  const cents = numbers({ minimumFractionDigits: 2, maximumFractionDigits: 2 });
  const price = numbers({ style: 'currency', currency: 'BRL' });
  const compact = numbers({ notation: 'compact', maximumSignificantDigits: 4 });
  const percent = numbers({ style: 'percent', maximumFractionDigits: 2 });
  const relative = once(() => new Intl.RelativeTimeFormat(locale, { numeric: 'always', style: 'short' }));

  /** Creates a time formatter that passes invalid input through unchanged. @param {Intl.DateTimeFormatOptions} how */
  const times = (how) => {
    const format = once(() => new Intl.DateTimeFormat(locale, how));
    return (/** @type {string | number} */ time) => {
      const at = new Date(time);
      return Number.isNaN(at.getTime()) ? String(time) : format().format(at);
    };
  };
  /** @param {number} value @param {'millisecond' | 'second' | 'minute' | 'hour'} unit @param {number} digits */
  const inUnit = (value, unit, digits) =>
    numbers({ style: 'unit', unit, unitDisplay: 'short', maximumFractionDigits: digits })().format(value);
  const minute = /** @type {const} */ ({ hour: '2-digit', minute: '2-digit' });

  return {
    /** @param {number} value */
    number: (value) => whole().format(value),
    /** @param {number} value */
    short: (value) => (Math.abs(value) < 100_000 ? whole() : compact()).format(value),
    /** @param {number} value */
    rate: (value) => (value < 10 ? one() : whole()).format(value),
    /** @param {number} share 0 to 1 */
    percent: (share) => percent().format(share),
    /** Formats a decimal string without losing precision. Invalid amounts, as found in dead letters, are returned as is. @param {string} amount */
    money: (amount) =>
      /^-?\d+(\.\d+)?$/.test(amount) ? cents().format(/** @type {Intl.StringNumericLiteral} */ (amount)) : amount,
    /** Formats a shop price with its currency symbol. @param {string} amount */
    price: (amount) => price().format(/** @type {Intl.StringNumericLiteral} */ (amount)),
    /** @param {string} amount */
    shortMoney: (amount) =>
      (Number(amount) < 1_000_000 ? cents() : compact()).format(/** @type {Intl.StringNumericLiteral} */ (amount)),
    time: times({ timeStyle: 'medium' }),
    preciseTime: times({ ...minute, second: '2-digit', fractionalSecondDigits: 3 }),
    minute: times(minute),
    weekday: times({ weekday: 'short', ...minute }),
    dateTime: times({ dateStyle: 'medium', timeStyle: 'medium' }),
    /** Formats a relative time, such as "in 7 sec." or "2 min. ago". @param {number} milliseconds from now; negative for the past */
    fromNow: (milliseconds) => {
      const seconds = Math.round(milliseconds / 1000);
      if (Math.abs(seconds) < 60) return relative().format(seconds, 'second');
      const minutes = Math.round(seconds / 60);
      if (Math.abs(minutes) < 60) return relative().format(minutes, 'minute');
      const hours = Math.round(minutes / 60);
      return Math.abs(hours) < 48 ? relative().format(hours, 'hour') : relative().format(Math.round(hours / 24), 'day');
    },
    /** @param {number} milliseconds */
    duration: (milliseconds) => {
      if (milliseconds < 1) return inUnit(milliseconds, 'millisecond', 2);
      if (milliseconds < 1000) return inUnit(milliseconds, 'millisecond', milliseconds < 10 ? 1 : 0);
      if (milliseconds < 60_000) return inUnit(milliseconds / 1000, 'second', milliseconds < 10_000 ? 1 : 0);
      if (milliseconds < 3_600_000) return inUnit(milliseconds / 60_000, 'minute', 0);
      return inUnit(milliseconds / 3_600_000, 'hour', 1);
    },
  };
}
/** @typedef {ReturnType<typeof createFormats>} Formats */
