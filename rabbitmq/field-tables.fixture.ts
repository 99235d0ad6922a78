// Writes header values byte by byte, because amqplib cannot write all that RabbitMQ accepts.
export type Entry = [name: string, value: Buffer];

export const scalar = (type: string, hex = ''): Buffer => Buffer.concat([Buffer.from(type), Buffer.from(hex, 'hex')]);

export function sized(type: string, ...parts: Buffer[]): Buffer {
  const value = Buffer.concat([scalar(type, '00000000'), ...parts]);
  value.writeUInt32BE(value.length - 5, 1);
  return value;
}

export const text = (value: string): Buffer => sized('S', Buffer.from(value));

export const table = (...entries: Entry[]): Buffer =>
  sized('F', ...entries.flatMap(([name, value]) => [Buffer.of(name.length), Buffer.from(name, 'latin1'), value]));

export const long = (type: 'l' | 'L' | 'T', value: bigint): Buffer =>
  scalar(type, BigInt.asUintN(64, value).toString(16).padStart(16, '0'));

export function nested(depth: number): Buffer {
  let value = text('bottom');
  for (let level = 0; level < depth; level += 1) value = level % 2 === 0 ? sized('A', value) : table(['a', value]);
  return value;
}

const unprintable = table(['toString', text('a')], ['valueOf', text('b')]);

/** Each row has headers that RabbitMQ accepts, and what the desk shows of them. */
export const ODD_HEADERS: [name: string, headers: Entry[], shown: object][] = [
  ['type L', [['at', long('L', 1_700_000_000_000n)]], { at: 1_700_000_000_000 }],
  [
    'type L in tables and arrays',
    [['ids', table(['all', sized('A', long('L', 2n ** 53n + 1n), long('L', -1n), text('next'))])]],
    { ids: { all: ['9007199254740993', -1, 'next'] } },
  ],
  ['the largest timestamp', [['at', long('T', 2n ** 64n - 1n)]], { at: '18446744073709551615' }],
  ['very deep nesting', [['deep', nested(10_000)]], { deep: { a: [{}] } }],
  ['the name __proto__', [['__proto__', table(['a', text('b')])]], JSON.parse('{"__proto__":{"a":"b"}}') as object],
  [
    'bytes named __proto__',
    [['outer', table(['__proto__', sized('x', Buffer.from('b'))])]],
    JSON.parse('{"outer":{"__proto__":"b"}}') as object,
  ],
  [
    'tables that look like a timestamp or a decimal',
    [
      ['time', table(['!', text('timestamp')], ['value', long('l', -(2n ** 50n))])],
      [
        'sum',
        table(['!', text('decimal')], ['value', table(['digits', long('l', 1n)], ['places', long('l', 2n ** 40n)])]),
      ],
    ],
    { time: { value: -(2 ** 50) }, sum: { value: { places: 2 ** 40 } } },
  ],
  [
    'tables in place of numbers',
    [
      ['x-delivery-count', unprintable],
      ['x-death', sized('A', table(['queue', text('work')], ['count', unprintable], ['time', unprintable]))],
    ],
    { 'x-death': [{ queue: 'work' }] },
  ],
  [
    'empty, repeated and binary names',
    [
      ['', text('a')],
      ['twice', long('L', 2n ** 60n)],
      ['twice', text('b')],
      ['\0\xff', text('\0')],
    ],
    // RabbitMQ 4 may reorder the two values of a repeated name.
    { '': 'a' },
  ],
];
