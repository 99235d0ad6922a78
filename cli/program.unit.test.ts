import { expect, test } from 'vitest';
import { program } from './program.ts';

test('the help groups the commands by purpose, with the everyday ones first', () => {
  const sections = program.helpInformation().matchAll(/^(\S.*):\n {2}(\S+)/gm);
  expect([...sections].map(([, heading, first]) => [heading, first])).toEqual([
    ['Options', '-V,'],
    ['On your machine', 'init'],
    ['On call', 'status'],
    ['Processes', 'consumer'],
    ['Tables and queues', 'attach'],
    ['Administration', 'doctor'],
  ]);
});
