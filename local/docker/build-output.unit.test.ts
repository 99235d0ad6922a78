import { expect, test } from 'vitest';
import { failedStepOutput } from './build-output.ts';

test('a line that a command has written in parts is whole, although the summary has only its end', () => {
  const lines = [
    '#5 [2/2] RUN cat missing-file',
    '#5 0.184 cat: missing-file: No such file or directory',
    '#5 ERROR: process "/bin/sh -c cat missing-file" did not complete successfully: exit code: 1',
    '------',
    ' > [2/2] RUN cat missing-file:',
    ': No such file or directory',
    '------',
  ];
  expect(failedStepOutput(lines)).toBe('cat: missing-file: No such file or directory');
});

test('steps that run at the same time, and earlier errors that did not end the build, are left out', () => {
  const lines = [
    '#2 ERROR: failed to configure registry cache importer',
    '#7 0.512 npm error code EUSAGE',
    '#7 ...',
    '#71 0.600 Reading package lists...',
    '#7 101.3 npm error Missing: pdfkit from lock file',
    '#7 ERROR: process "/bin/sh -c npm ci" did not complete successfully: exit code: 1',
    '#71 CANCELED',
  ];
  expect(failedStepOutput(lines)).toBe('npm error code EUSAGE\nnpm error Missing: pdfkit from lock file');
});

test('there is no output if the failed step runs no command, or if no step has failed', () => {
  expect(failedStepOutput(['#4 0.100 added 3 packages', '#5 ERROR: "/invoices": not found'])).toBe('');
  expect(failedStepOutput(['#4 0.100 ERROR: only a warning', '#4 DONE 0.2s'])).toBe('');
});
