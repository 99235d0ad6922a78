/** The day/month order in a date such as `16/01/2024`. `either` means ambiguous, and `none` means not applicable. */
type DateOrder = 'dmy' | 'mdy' | 'either' | 'none';

interface WrittenTime {
  /** An ambiguous date such as `01/02/2024` is stored as if the month came first. `toIsoTime` swaps month and day if needed. */
  year: number;
  month: number;
  day: number;
  /** `HH:MM:SS` with a fraction of up to 6 digits. */
  clock: string;
  /** `Z`, or an offset such as `+05:30`. */
  zone: string;
  order: DateOrder;
}

const CLOCK =
  '(?:[T ,]+(?<hour>\\d{1,2})[:.h](?<minute>\\d\\d)(?:[:.](?<second>\\d\\d)(?<fraction>[.,]\\d{1,9})?)?(?: ?(?<half>[ap])\\.?m\\.?)?)?' +
  '(?: ?(?:Z|UTC|GMT)| ?(?<sign>[+-])(?<hours>\\d\\d)(?::?(?<minutes>\\d\\d))?)?$';
const YEAR_FIRST = new RegExp(`^(?<year>\\d{4})(?<by>[-/.])(?<month>\\d{1,2})\\k<by>(?<day>\\d{1,2})${CLOCK}`, 'i');
const YEAR_LAST = new RegExp(
  `^(?<first>\\d{1,2})(?<by>[-/.])(?<then>\\d{1,2})\\k<by>(?<year>\\d{4}|\\d\\d)${CLOCK}`,
  'i',
);
const WITH_NAME = new RegExp(
  `^(?:[a-z]{2,9}\\.?,? )?(?:(?<day>\\d{1,2})[-. ]+(?<name>[a-z]{3,9})|(?<name2>[a-z]{3,9})\\.? (?<day2>\\d{1,2}))[-., ]+(?<year>\\d{4}|\\d\\d)${CLOCK}`,
  'i',
);
const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const DAY = 86_400_000; // milliseconds

/** Parses a date with an optional time in any common format. Returns undefined if it is not a date. */
export function parseTime(text: string): WrittenTime | undefined {
  const fromNumber = parseNumber(text);
  if (fromNumber) return fromNumber;
  const iso = YEAR_FIRST.exec(text.replace(/^(\d{4})(\d\d)(\d\d)(?!\d)/, '$1-$2-$3'))?.groups;
  if (iso)
    return withClock(iso, { year: Number(iso.year), month: Number(iso.month), day: Number(iso.day), order: 'none' });
  const numbers = YEAR_LAST.exec(text)?.groups;
  if (numbers) {
    const [first, then] = [Number(numbers.first), Number(numbers.then)];
    const year = fullYear(numbers.year);
    // Dates with dots always start with the day.
    if (numbers.by === '.') return withClock(numbers, { year, month: then, day: first, order: 'none' });
    const order = first === then ? 'none' : first > 12 ? 'dmy' : then > 12 ? 'mdy' : 'either';
    const [month, day] = order === 'dmy' ? [then, first] : [first, then];
    return withClock(numbers, { year, month, day, order });
  }
  const named = WITH_NAME.exec(text)?.groups;
  const month = MONTHS.indexOf((named?.name ?? named?.name2 ?? '').slice(0, 3).toLowerCase()) + 1;
  if (!named || month === 0) return undefined;
  return withClock(named, { year: fullYear(named.year), month, day: Number(named.day ?? named.day2), order: 'none' });
}

const fullYear = (text = ''): number => (text.length === 2 ? (Number(text) < 70 ? 2000 : 1900) : 0) + Number(text);

function withClock(
  { hour = '0', minute = '00', second = '00', fraction = '', half, sign, hours, minutes }: Record<string, string>,
  date: Pick<WrittenTime, 'year' | 'month' | 'day' | 'order'>,
): WrittenTime {
  const isAfternoon = half?.toLowerCase() === 'p';
  const hour24 =
    half === undefined ? Number(hour) : Number(hour) > 12 ? 99 : (Number(hour) % 12) + (isAfternoon ? 12 : 0);
  return {
    ...date,
    clock: `${String(hour24).padStart(2, '0')}:${minute}:${second}${fraction.replace(',', '.').slice(0, 7)}`,
    zone: sign === undefined ? 'Z' : `${sign}${hours ?? '00'}:${minutes ?? '00'}`,
  };
}

/** Parses a Unix timestamp in seconds or milliseconds, or a spreadsheet serial date (45307.5 is noon on 2024-01-16). */
function parseNumber(text: string): WrittenTime | undefined {
  if (!/^\d{5}(?:\.\d+)?$|^\d{10}(?:\.\d+)?$|^\d{13}$/.test(text)) return undefined;
  const digits = text.split('.', 1).join().length;
  const seconds = digits === 5 ? Math.round((Number(text) - 25_569) * 86_400) : Number(text);
  const milliseconds = digits === 13 ? Number(text) : seconds * 1_000;
  // A five-digit number only counts as a spreadsheet date if it falls in the years 1954 to 2119.
  if (digits === 5 && (Number(text) < 20_000 || Number(text) >= 80_000)) return undefined;
  const [date = '', clock = ''] = new Date(milliseconds).toISOString().slice(0, -1).split('T');
  const [year = 0, month = 0, day = 0] = date.split('-').map(Number);
  return { year, month, day, clock: clock.replace('.000', ''), zone: 'Z', order: 'none' };
}

/** Returns an ISO 8601 string, or undefined if the date or time is invalid. `order` resolves ambiguous dates such as `01/02/2024`. */
export function toIsoTime(time: WrittenTime, order: 'dmy' | 'mdy' = 'dmy'): string | undefined {
  const isSwapped = time.order === 'either' && order === 'dmy';
  const [month, day] = isSwapped ? [time.day, time.month] : [time.month, time.day];
  const local = `${String(time.year).padStart(4, '0')}-${String(month).padStart(2, '0')}-${String(day).padStart(2, '0')}T${time.clock}`;
  const parsed = new Date(`${local.slice(0, 19)}Z`).getTime();
  const exists = !Number.isNaN(parsed) && new Date(parsed).toISOString().startsWith(local.slice(0, 19));
  const zoneExists = Number(time.zone.slice(1, 3)) <= 15 && Number(time.zone.slice(4)) <= 59;
  return exists && zoneExists && parsed > EARLIEST && parsed < LATEST ? local + time.zone : undefined;
}
// Years 1 to 9999, with a one-day margin so that a time zone offset cannot push a date out of range.
const EARLIEST = new Date('0001-01-01T00:00:00Z').getTime() + DAY;
const LATEST = new Date('9999-12-31T00:00:00Z').getTime();
