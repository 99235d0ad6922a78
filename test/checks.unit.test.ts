import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findOnPath } from '../local/services/process.ts';
import { ALL_CHECKS, changedFiles, checksOf } from './checks.ts';

test('make check formats and lints the changed files, and everything once the rules have changed', () => {
  const filesOf = (title: string) => {
    const check = checksOf(['db/pool.ts', 'charts/values.yaml'])
      .flat()
      .find(([name]) => name === title) ?? [''];
    return check.slice(check.indexOf('--') + 1);
  };
  expect(filesOf('format')).toEqual(['db/pool.ts', 'charts/values.yaml']);
  expect(filesOf('lint')).toEqual(['db/pool.ts']);
  expect(
    checksOf([])
      .flat()
      .map(([title]) => title),
  ).toEqual(['imports', 'types', 'types of the page']);
  expect(checksOf(['eslint.config.js'])).toBe(ALL_CHECKS);
});

const skipped = findOnPath('git') ? '' : ' (SKIPPED: git is not installed)';

test.skipIf(skipped)(`changed files are those that a branch has committed, edited or added${skipped}`, () => {
  const cwd = mkdtempSync(join(tmpdir(), 'changed-files-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  // Inside a hook of git, its variables would lead to the real repository.
  const env = { PATH: process.env.PATH };
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@b', ...args], { cwd, env });
  const write = (text: string, ...files: string[]) => files.forEach((file) => writeFileSync(join(cwd, file), text));
  git('init', '-q', '-b', 'main');
  write('old', 'same', 'committed', 'edited', 'deleted');
  git('add', '.');
  git('commit', '-qm', 'first');
  git('checkout', '-qb', 'work');
  write('new', 'committed');
  git('commit', '-qam', 'second');
  write('new', 'edited', 'new é');
  rmSync(join(cwd, 'deleted'));
  expect(changedFiles(cwd).sort()).toEqual(['committed', 'edited', 'new é']);
});
