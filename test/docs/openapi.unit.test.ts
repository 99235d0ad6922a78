import { validate } from '@hyperjump/json-schema/openapi-3-1';
import { Validator } from '@seriousme/openapi-schema-validator';
import compileSerializer from 'fast-json-stringify';
import { describe, expect, test } from 'vitest';
import { readApiDocuments } from '../harness/api-documents.ts';

const documents = Object.entries(await readApiDocuments());

describe.each(documents)('the OpenAPI document of the %s', (_, document) => {
  const operations = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ name: `${method.toUpperCase()} ${path}`, ...operation })),
  );

  test('is valid OpenAPI 3.1 for two independent validators', async () => {
    expect(document.openapi).toBe('3.1.0');
    expect(await new Validator().validate({ ...structuredClone(document) })).toEqual({ valid: true });
    const schema = 'https://spec.openapis.org/oas/3.1/schema-base';
    expect(await validate(schema, structuredClone(document) as never, 'BASIC')).toEqual({ valid: true });
  });

  test('names every operation once, and describes it', () => {
    const ids = operations.map(({ operationId }) => operationId);
    expect(new Set(ids).size).toBe(operations.length);
    for (const id of ids) expect(id).toMatch(/^(get|post)[A-Z][A-Za-z0-9]*$/);
    expect(operations.filter(({ summary }) => !summary)).toEqual([]);
  });

  test('requires no parameter that has a default', () => {
    const parameters = operations.flatMap(({ parameters: own = [] }) => own);
    expect(parameters.filter(({ required, schema }) => required === true && 'default' in schema)).toEqual([]);
  });

  test('has only responses that can be serialized, because a server compiles each at its first use', () => {
    type Answer = { content?: Record<string, { schema: object }> };
    const answers = operations.flatMap(({ responses }) => Object.values(responses) as Answer[]);
    const schemas = answers.flatMap(({ content }) => content?.['application/json']?.schema ?? []);
    expect(schemas).not.toHaveLength(0);
    for (const schema of schemas) expect(compileSerializer(schema)).toBeTypeOf('function');
  });

  test('has the errors of a request with a body', () => {
    for (const { name, responses } of operations) {
      const errors = name.startsWith('POST') ? ['400', '408', '413', '415'] : [];
      expect(Object.keys(responses), name).toEqual(expect.arrayContaining(errors));
    }
  });
});

test('the operation IDs stay as they are, because generated clients use them', () => {
  const ids = documents.flatMap(([, { paths }]) =>
    Object.values(paths).flatMap((methods) => Object.values(methods).map(({ operationId }) => operationId)),
  );
  expect(ids).toEqual(
    expect.arrayContaining([
      ...['getHealthReady', 'getOrders', 'postInsertData', 'postOrdersImport', 'postProcessRun', 'postPedido'],
      ...['getMessagesByMessageId', 'postDeadLettersByMessageIdEdit', 'getMyOrdersByMessageIdDocument', 'postLogin'],
    ]),
  );
});
