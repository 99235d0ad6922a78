import { expect, test } from 'vitest';
import { readApiDocuments } from '../harness/api-documents.ts';
import { codeOf, documents } from './documents.ts';

/** All operations in the OpenAPI documents, such as `POST /v0/process/run`. */
const documentedEndpoints = async (): Promise<string[]> =>
  Object.values(await readApiDocuments()).flatMap(({ paths }) =>
    Object.entries(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
    ),
  );

/** Endpoints in a text: after an HTTP method, or in a curl command. */
function endpointsIn(text: string): string[] {
  const named = [...text.matchAll(/\b(GET|POST)\s+(\/[\w/{}-]+)/g)].map(
    ([, method = '', path = '']) => `${method} ${path}`,
  );
  const called = [...text.matchAll(/\bcurl [^\n]*?localhost:(?:800\d|\$port)(\/[\w/-]+)/g)].map(
    ([call = '', path = '']) => `${call.includes('-X POST') ? 'POST' : 'GET'} ${path}`,
  );
  return [...named, ...called];
}

test('documents only name endpoints that exist', async () => {
  // Swagger UI and the feed are not part of the document, nor is the route of the example kind.
  const there = [...(await documentedEndpoints()), 'GET /docs', 'GET /ws', 'POST /readings'];
  // The changelog also names endpoints that are gone.
  const current = documents.filter(({ path }) => path !== 'CHANGELOG.md');
  const named = current.flatMap((document) =>
    codeOf(document).flatMap((code) => endpointsIn(code).map((endpoint) => `${document.path}: ${endpoint}`)),
  );
  expect(named).toContain('demo/README.md: POST /v0/process/run');
  expect(named).toContain('demo/README.md: POST /v0/orders/import');
  expect(named.filter((one) => !there.includes(one.slice(one.indexOf(': ') + 2)))).toEqual([]);
});
