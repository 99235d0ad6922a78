import { expect, test } from 'vitest';
import { BASE_IMAGE, checkBaseImage } from './base-image.ts';

test('a Dockerfile that is based on another version is refused with the line to write', () => {
  expect(() => checkBaseImage('# Our kinds\r\nfrom order-ingestion:1.8.0 AS kinds\r\nCOPY . ./\r\n')).toThrow(
    new RegExp(`based on order-ingestion:1.8.0, .*FROM ${BASE_IMAGE}$`),
  );
});

test.each([`FROM ${BASE_IMAGE}`, '# FROM order-ingestion:1.8.0\nFROM node:24', 'FROM order-ingestion:${VERSION}'])(
  'the Dockerfile %j is accepted',
  (text) => expect(() => checkBaseImage(text)).not.toThrow(),
);
