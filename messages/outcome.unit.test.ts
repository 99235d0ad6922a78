import Type from 'typebox';
import { expect, expectTypeOf, test } from 'vitest';
import { defineKind, type KindDefinition } from './define-kind.ts';
import { maskOf } from './hide.ts';
import type { ResultOfKind } from './outcome.ts';
import { hideInResult } from './result.ts';

const data = Type.Object({ pin: Type.Number() });
const resultOf = <Of>(kind: Of) => expectTypeOf<ResultOfKind<Of>>(kind as never);
const handle = ({ pin }: { pin: number }) => ({
  copies: [pin],
  Owner: { name: 'Ann' },
  card: { valid: true },
  ok: true,
});
type Plain = ReturnType<typeof handle>;

test('the type of a result includes [hidden] wherever it can appear', () => {
  const hide = ['pin', 'owner', 'card.valid'] as const;
  const kind = defineKind({ name: 'a', data, hide: ['pin', 'owner', 'card.valid'], handle });
  interface Kept {
    copies: (number | '[hidden]')[];
    Owner: { name: string } | '[hidden]';
    card: { valid: boolean | '[hidden]' };
    ok: boolean;
  }
  resultOf(kind).toEqualTypeOf<Kept>();
  resultOf(defineKind({ name: 'a', data, hide, steps: { only: handle } })).toEqualTypeOf<Kept>();
  const kept: Kept = { copies: ['[hidden]'], Owner: '[hidden]', card: { valid: '[hidden]' }, ok: true };
  expect(hideInResult(hide, handle({ pin: 4711 }), maskOf(hide, { data: { pin: 4711 } }))).toEqual(kept);

  const anyNames = ['pin'];
  resultOf(defineKind({ name: 'a', data, hide: anyNames, handle: () => ({ ok: true }) })).toEqualTypeOf<{
    ok: boolean | '[hidden]';
  }>();
});

test('a kind without hide keeps the type of its result, even if a wrapper defines it', () => {
  resultOf(defineKind({ name: 'a', data, handle })).toEqualTypeOf<Plain>();
  const definition: KindDefinition<typeof data, never, Plain, never> = { name: 'a', data, handle };
  resultOf(defineKind(definition)).toEqualTypeOf<Plain>();
  resultOf(defineKind({ ...definition, timeout: '1m' })).toEqualTypeOf<Plain>();
  expect(defineKind<typeof data>({ name: 'a', data, hide: ['pin'], handle: (given) => given }).hide).toEqual(['pin']);
});
