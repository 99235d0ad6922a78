import { pino } from 'pino';
import Type from 'typebox';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { parseBody } from '../../messages/body.ts';
import type { DataSchema } from '../../messages/data.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { createNumberWarnings } from './number-warnings.ts';

/** Returns the fields that the warnings name. `#` stands for a long fraction. */
function warnedOf(data: DataSchema, ...messages: string[]) {
  const lines: string[] = [];
  const warn = createNumberWarnings(pino({ base: null, timestamp: false }, { write: (line) => void lines.push(line) }));
  const kind = defineKind({ name: 'reading', data, hide: ['secret'], handle: () => undefined });
  for (const json of messages)
    warn(
      kind,
      parseBody(
        `{"message_id":"0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55","data":${json.replaceAll('#', '21.6666666666666667')}}`,
      ),
    );
  expect(lines.join()).not.toContain('666');
  return lines.map((line) => (JSON.parse(line) as { field: string }).field);
}

test('a warning names each undeclared field that reaches the handler, once', () => {
  const schema = z.object({ n: z.number(), text: z.coerce.string(), either: z.number().or(z.string()), any: z.any() });
  const json = '{"n":#,"text":#,"either":#,"removed":#,"any":{"list":[#,#],"quoted":"#","id":9007199254740993}}';
  expect(warnedOf(schema, json, json)).toEqual(['data.any.list.*', 'data.any.id']);
});

test('keys that are hidden or look like values are not logged', () => {
  expect(warnedOf(Type.Object({}), '{"secret":{"ada":#},"by":{"ada@example.com":#}}')).toEqual([
    'data.secret',
    'data.by.*',
  ]);
});

test('a sender cannot fill the log with new names', () => {
  expect(warnedOf(Type.Object({}), ...Array.from({ length: 300 }, (_, n) => `{"f${n}":#}`))).toHaveLength(100);
});
