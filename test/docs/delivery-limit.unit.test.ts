import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const DOCS = new URL('../../docs/', import.meta.url);

// RabbitMQ 3 refuses this limit in a policy, and drops every returned message if it is an argument.
test('each paragraph or row of the manual that mentions a delivery limit of -1 names RabbitMQ 4', () => {
  const parts = readdirSync(DOCS, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md'))
    .flatMap((path) => readFileSync(new URL(path, DOCS), 'utf8').split(/\n\n|\n(?=\|)/))
    .filter((part) => /delivery.limit[^a-z\d]*(of )?-1/.test(part));
  expect(parts).not.toEqual([]);
  expect(parts.filter((part) => !part.includes('RabbitMQ 4'))).toEqual([]);
});
