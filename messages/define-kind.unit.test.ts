import Type from 'typebox';
import * as v from 'valibot';
import { describe, expect, expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import type { Publisher } from '../rabbitmq/app-publisher.ts';
import { titleOf, writeBody } from './content.ts';
import { jsonSchemaOf } from './data.ts';
import { defineKind } from './define-kind.ts';
import { type AnyKind, kindsOf, type TableKind } from './message-kind.ts';
import { envelopeOf } from './outgoing.ts';
import { policiesOf, retryPolicyOf } from './retries.ts';
import { sampleOf } from './sample.ts';

const handle = () => undefined;
const bodyOf = (data: unknown) => envelopeOf({ id: '01a1fe7f-7e03-8887-9a9f-c31986955353', source: 'app', data });
const read = (kind: AnyKind, data: unknown) => (kind.read(bodyOf(data)) as { data: unknown }).data;

const Payment = z.object({
  cents: z.string().regex(/^\d+$/).transform(BigInt),
  at: z.iso.date().transform((day) => new Date(day)),
  currency: z.string().default('EUR'),
});
const payment = defineKind({
  name: 'payment',
  data: Payment,
  title: ({ cents, at }) => `${cents + 1n} in ${at.getUTCFullYear()}`,
  handle,
  http: { path: '/payments', role: 'anyone' },
});
const sent = { cents: '5', at: '2026-01-31' };

describe('a Standard Schema', () => {
  test('gives its output to the kind, while the body keeps the input', () => {
    expect(read(payment, sent)).toEqual({ cents: 5n, at: new Date('2026-01-31'), currency: 'EUR' });
    expect(JSON.parse(writeBody(payment, bodyOf(sent)).toString())).toEqual(bodyOf(sent));
    expect(payment.record(payment.read(bodyOf(sent))).title).toBe('6 in 2026');
    expect(titleOf('payment', bodyOf(sent), kindsOf(payment))).toBe('6 in 2026');
    expect(titleOf('payment', bodyOf({}), kindsOf(payment))).toBe('payment');
    expect(payment.warnings).toEqual([]);
  });

  test.each([
    ['Zod', z.object({ lines: z.array(z.object({ n: z.number() })) })],
    ['Valibot', v.object({ lines: v.array(v.object({ n: v.number() })) })],
  ])('of %s names the invalid field', (_, data) => {
    const kind = defineKind({ name: 'a', data, handle });
    expect(() => read(kind, { lines: [{ n: '1' }] })).toThrow(/^data\.lines\.0\.n: /);
  });

  test('may be a function, as in ArkType', () => {
    const validate = (value: unknown) => ({ value: [value] });
    const data = Object.assign(() => undefined, { '~standard': { version: 1, vendor: 'own', validate } } as const);
    expect(read(defineKind({ name: 'a', data, handle }), 1)).toEqual([1]);
  });

  test('is refused if it is asynchronous', () => {
    expect(() => defineKind({ name: 'a', data: v.objectAsync({}), handle })).toThrow('asynchronous schema');
    const data = z.object({}).refine(() => Promise.resolve(true));
    expect(() => read(defineKind({ name: 'a', data, handle }), {})).toThrow('is asynchronous');
  });

  test('describes its input without references, or else allows any object', () => {
    expect(jsonSchemaOf(Payment)).toMatchObject({
      required: ['cents', 'at'],
      properties: { cents: { type: 'string' } },
    });
    const Name = z.string().meta({ id: 'Name' });
    const Tree: z.ZodType = z.object({ name: Name, children: z.array(z.lazy(() => Tree)) });
    expect(jsonSchemaOf(Tree).properties).toMatchObject({ name: { type: 'string' }, children: { items: {} } });
    expect(JSON.stringify(jsonSchemaOf(Tree))).not.toContain('$');
    expect(jsonSchemaOf(v.object({}))).toMatchObject({ type: 'object', additionalProperties: true });
  });

  test('gets a sample command only if it accepts the example', () => {
    const sample = (data: z.ZodType) =>
      sampleOf(kindsOf(defineKind({ name: 'a', data, handle, http: { path: '/a', role: 'anyone' } })));
    expect(sample(z.object({ to: z.email() }))).toContain('{"to":"ana@example.com"}');
    expect(sample(z.object({ to: z.string().refine((to) => to === 'ada') }))).toBeUndefined();
  });
});

describe('Type.Unsafe', () => {
  interface Folder {
    name: string;
    parent?: Folder;
  }
  const object = { type: 'object', required: ['name'] };

  test('gives handlers and senders its type, and validates with its JSON schema', () => {
    const data = Type.Unsafe<Folder>({ ...object, properties: { name: { type: 'string' } } });
    const kind = defineKind({ name: 'a', data, handle: (folder) => expectTypeOf(folder).toEqualTypeOf<Folder>() });
    expect(read(kind, { name: 'a' })).toEqual({ name: 'a' });
    expect(() => read(kind, { name: 1 })).toThrow('data.name must be string');
    expect(() => read(kind, {})).toThrow('required properties name');
    expect(kind.warnings).toEqual([]);
    const sending = (publisher: Publisher) => [
      publisher.send(kind, { name: 'a' }),
      // @ts-expect-error The name is a string.
      publisher.send(kind, { name: 1 }),
    ];
    expectTypeOf(sending).returns.toEqualTypeOf<Promise<string>[]>();
  });

  test.each(['$defs', 'definitions'])('resolves references to itself and to its %s', (place) => {
    const properties = { name: { $ref: `#/${place}/name` }, parent: { $ref: '#' } };
    const data = Type.Unsafe<Folder>({ ...object, properties, [place]: { name: { type: 'string' } } });
    const kind = defineKind({ name: 'a', data, handle, http: { path: '/a', role: 'anyone' } });
    const folder = { name: 'a', parent: { name: 'b' } };
    expect(read(kind, folder)).toEqual(folder);
    expect(() => read(kind, { name: 'a', parent: { name: 1 } })).toThrow('data.parent.name must be string');
    expect(kind.http?.isValidatedByKind).toBe(true);
    expect(kind.http?.data).toEqual({ ...object, properties: { name: { type: 'string' }, parent: {} } });
  });
});

describe('a kind that has changed', () => {
  test('applies the defaults of TypeBox without changing the body', () => {
    const lines = Type.Array(Type.Object({ n: Type.Integer({ default: 1 }) }));
    const body = { lines: [{}] };
    expect(read(defineKind({ name: 'a', data: Type.Object({ lines }), handle }), body)).toEqual({ lines: [{ n: 1 }] });
    expect(body).toEqual({ lines: [{}] });
  });

  test('leaves out a default that its schema refuses', () => {
    const data = Type.Object({ note: Type.Optional(Type.String({ default: null })) });
    expect(read(defineKind({ name: 'a', data, handle }), {})).toEqual({});
  });

  test.each([
    ['TypeBox', Type.Object({ cents: Type.Integer() })],
    ['Zod', z.object({ cents: z.int() })],
  ])('upgrades only the data that %s refuses', (_, data) => {
    const upgrade = ({ euros }: { euros: number }) => (euros ? { cents: euros * 100 } : undefined);
    const kind = defineKind({ name: 'a', data, upgrade, title: ({ cents }) => String(cents), handle });
    expect(read(kind, { euros: 2 })).toEqual({ cents: 200 });
    expect(read(kind, { cents: 1, euros: 2 })).toMatchObject({ cents: 1 });
    expect(kind.title(bodyOf({ euros: 2 }))).toBe('200');
    expect(() => read(kind, {})).toThrow(/^data.*cents[^(]*$/);
    expect(() => read(kind, null)).toThrow('upgrade did not help');
  });

  test('is found by its aliases, with its retry policy', () => {
    const kinds = kindsOf({ ...payment, aliases: ['charge'], retries: { attempts: 2 } });
    expect([...kinds.keys()]).toEqual(['payment']);
    expect(kinds.get('charge')?.name).toBe('payment');
    expect(policiesOf(kinds, retryPolicyOf(5, '1s'))('charge').maxAttempts).toBe(2);
  });

  test.each([
    [['b'], 'also a name of "b"'],
    [['old'], 'also a name of "b"'],
    [['ticket'], 'reserved'],
    ['charge', 'must be a list'],
  ])('cannot have the aliases %j', (aliases, error) => {
    const other = { ...payment, name: 'b', aliases: ['old'] };
    expect(() => kindsOf({ ...payment, aliases: aliases as string[] }, other)).toThrow(error);
  });
});

test('the types follow from the schema, the handler and the columns', () => {
  const data = Type.Object({ text: Type.String() });
  const table = { name: 'a', data, table: 'a', columns: ['text'] } as const;
  expectTypeOf(payment.read(bodyOf(sent)).data).toEqualTypeOf<{ cents: bigint; at: Date; currency: string }>();
  expectTypeOf(defineKind({ ...table, handle: ({ text }) => Promise.resolve({ text }) })).toExtend<TableKind>();
  defineKind({ name: 'a', data, store: (given) => expectTypeOf(given).toEqualTypeOf<{ text: string }>() });
  defineKind({
    ...{ name: 'a', data },
    handle: ({ text }) => Promise.resolve(text.length),
    store: (length) => expectTypeOf(length).toEqualTypeOf<number>(),
  });
  defineKind({
    ...{ name: 'a', data },
    steps: { first: ({ text }) => text },
    store: (result) => expectTypeOf(result).toBeUnknown(),
  });
  // @ts-expect-error The row lacks a column.
  defineKind({ ...table, handle: ({ text }) => ({ txt: text }) });
  // @ts-expect-error The key is not a column.
  defineKind({ ...table, key: ['id'], handle: ({ text }) => ({ text }) });
  // @ts-expect-error The handler does not return what store takes.
  defineKind({ name: 'a', data, handle: () => 1, store: (text: string) => text });

  const sending = (publisher: Publisher) => [
    publisher.send({ ...payment, lane: 'slow' }, sent, { key: '1' }),
    // @ts-expect-error A sender provides the input of the schema.
    publisher.send(payment, { ...sent, cents: 5n }, { key: '1' }),
  ];
  expectTypeOf(sending).returns.toEqualTypeOf<Promise<string>[]>();
});
