import { expect, test } from 'vitest';
import { defineConfig, defineKind, Type } from '../index.ts';
import { checkDefaults } from './defaults.ts';
import { createReport, type Finding } from './finding.ts';

const kindOf = (name: string, more = {}) => defineKind({ name, data: Type.Object({}), handle() {}, ...more });
const kinds = [kindOf('mail'), kindOf('audit', { keep: 'forever' })];

function warningsAbout(options: object): string[] {
  const config = defineConfig({ kinds, ...options });
  const findings: Finding[] = [];
  checkDefaults(createReport('config', findings), config.kinds);
  return findings.map(({ status, message }) => `${status}: ${message}`);
}

test.each([{}, { keep: { data: '7d' } }])('doctor warns if retention was not chosen: %j', (options) => {
  expect(warningsAbout(options)).toEqual([
    expect.stringContaining('warning: the finished messages of mail are never deleted'),
  ]);
});

test.each([{ keep: { stored: '30d' } }, { keep: 'forever' }])('doctor accepts any choice: %j', (options) => {
  expect(warningsAbout(options)).toEqual([]);
});
