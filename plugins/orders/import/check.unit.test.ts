import { describe, expect, it } from 'vitest';
import { parseAmount, toDecimal } from './amounts.ts';
import { rowsOf } from './file.fixture.ts';
import { parseTime, toIsoTime } from './times.ts';

const amount = (text: string, decimal?: 'comma') => {
  const parsed = parseAmount(text);
  return parsed && toDecimal(parsed, decimal);
};

describe('a price', () => {
  it.each([
    ['12.50', '12.50'],
    ['24.9000', '24.90'],
    ['007', '7'],
    ['.5', '0.5'],
    ['5.', '5'],
    ['1e3', '1000'],
    ['2.5E-2', '0.025'],
    ['1,25E+01', '12.5'],
    ['12,34,567.80', '1234567.80'],
    ['1.234.567', '1234567'],
    ['R$ 1.234,50', '1234.50'],
    ['£3', '3'],
    ['12,50 zł', '12.50'],
    ['USD 3.10', '3.10'],
    ['-€ 5.00', '-5.00'],
    ['(5.00)', '-5.00'],
    ['5,00-', '-5.00'],
    ['CHF 12.–', '12.00'],
    ['1.299,- €', '1299.00'],
    ['$12.50 USD', '12.50'],
    ['１２.５', '12.5'],
  ])('is read from "%s"', (text, expected) => expect(amount(text)).toBe(expected));

  it.each([
    '',
    'NaN',
    'Infinity',
    '0x10',
    '1e999',
    '1_000',
    '--1',
    '1,2,3',
    '1.2.3',
    'about 5',
    '5 kg',
    '12 34',
    '$',
    '9'.repeat(200),
  ])('is not "%s"', (text) => expect(amount(text)).toBeUndefined());

  it('depends on the decimal mark only if it has three digits after a single separator', () => {
    expect([amount('1.234'), amount('1.234', 'comma'), amount('1,234'), amount('1,234', 'comma')]).toEqual([
      '1.234',
      '1234',
      '1234',
      '1.234',
    ]);
    expect([amount('0.125', 'comma'), amount('1234.567', 'comma')]).toEqual(['0.125', '1234.567']);
  });

  const pricesOf = async (prices: string[], hints = {}) => {
    const rows = await rowsOf(prices.map((price) => `{"product":"p","price":${price}}`).join('\n'), hints);
    return rows.map((row) => (typeof row === 'string' ? row : row[2]));
  };

  const tooHigh = (price: string) => `1: price "${price}" is too high: it must be below 10^12`;

  it('must be below 10^12, because the destination cannot store more', async () => {
    expect(await pricesOf(['1e12', '999999999999.99'])).toEqual([tooHigh('1000000000000'), '999999999999.99']);
  });

  it.each(['12345678901234567890', '9007199254740993', '1234567890123456', '12345678901234567.89'])(
    'keeps the digits of the JSON number %s',
    async (price) => {
      expect(await pricesOf([price])).toEqual([tooHigh(price)]);
    },
  );

  it('is the nearest double if it is a long fraction in JSON', async () => {
    expect(await pricesOf(['19.989999999999998', '19.98999999999999843681', '0.30000000000000004'])).toEqual([
      '19.99',
      '19.99',
      '3: price "0.30000000000000004" is not a positive number with at most 2 decimals',
    ]);
  });

  it('has a decimal point if it is a long JSON number, and does not decide how text is read', async () => {
    const long = '12345678901234567.250';
    expect(await pricesOf([long], { decimal: 'comma' })).toEqual([tooHigh('12345678901234567.25')]);
    expect(await pricesOf([long, '"3,50"', '"1.200"'])).toEqual([tooHigh('12345678901234567.25'), '3.50', '1200']);
    await expect(pricesOf([long, '"1,200"'])).rejects.toThrow('Add decimal=comma');
  });
});

it('keeps the digits of long JSON numbers in other columns', async () => {
  expect(await rowsOf('[{"product":9007199254740993,"price":1}]')).toEqual([[1, '9007199254740993', '1']]);
});

describe('a time', () => {
  const time = (text: string, order?: 'mdy') => {
    const parsed = parseTime(text);
    return parsed && toIsoTime(parsed, order);
  };
  it.each([
    ['2010-12-01 08:26:00', '2010-12-01T08:26:00Z'],
    ['2024-01-16T17:51:41.887123Z', '2024-01-16T17:51:41.887123Z'],
    ['2024-02-29', '2024-02-29T00:00:00Z'],
    ['20240229', '2024-02-29T00:00:00Z'],
    ['2024/1/6', '2024-01-06T00:00:00Z'],
    ['2024-01-16T17:51+0530', '2024-01-16T17:51:00+05:30'],
    ['Tue, 16 Jan 2024 17:51:41 GMT', '2024-01-16T17:51:41Z'],
    ['January 16, 2024 12:05 am', '2024-01-16T00:05:00Z'],
  ])('is read from "%s"', (text, expected) => expect(time(text)).toBe(expected));

  it.each([
    '',
    '2023-02-29',
    '2024-01-16T25:00',
    '31/02/2024',
    '13/13/2024',
    'infinity',
    '0000-01-01',
    '9999-12-31T23:59-12',
    '5',
    '16 Foo 2024',
    '13:00 pm',
  ])('is not "%s"', (text) => expect(time(text)).toBeUndefined());
});

describe('a row is rejected if the destination would refuse it:', () => {
  it.each([
    ['"",1', 'product is empty'],
    ['Tea,0', 'price "0" is not a positive number with at most 2 decimals'],
    ['Tea,-5.00', 'price "-5.00" is not'],
    ['Tea,22.368', 'price "22.368" is not'],
    [`${'a'.repeat(10_001)},1`, 'longer than 10000 characters'],
  ])('%s', async (row, reason) => {
    expect((await rowsOf(`product,price\nMug,1.50\n${row}\nPot,1\n`))[1]).toMatch(reason);
  });

  it('10,000 characters are counted as people count them', async () => {
    expect(await rowsOf(`product,price\n${'😀'.repeat(10_000)},1\n`)).toHaveLength(1);
  });

  it('a security check is true or false', async () => {
    const rows = await rowsOf('product,price,ok\nA,1,TRUE\nB,1, no \nC,1,maybe\n', {
      columns: { security_check: 'ok' },
    });
    expect(rows).toEqual([[2, 'A', '1'], [3, 'B', '1'], '4: security_check "maybe" is neither true nor false']);
  });
});
