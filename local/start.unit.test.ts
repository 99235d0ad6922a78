import { expect, test } from 'vitest';
import type { Docker } from './docker/engine.ts';
import { chooseForm } from './start.ts';

const usable: Docker = { kind: 'usable' };
const absent: Docker = { kind: 'absent', why: 'docker is missing', remedy: 'Install Docker' };
const unusable: Docker = { kind: 'unusable', why: 'the engine does not answer', remedy: 'Start the engine' };

test('everything runs in Docker if possible, otherwise without it, with a note if Docker is installed', () => {
  expect(chooseForm('auto', usable)).toEqual({ form: 'docker' });
  expect(chooseForm('docker', usable)).toEqual({ form: 'docker' });
  expect(chooseForm('auto', absent)).toEqual({ form: 'local' });
  const note = expect.stringMatching(/^Running without Docker, because the engine does not answer\./) as string;
  expect(chooseForm('auto', unusable)).toEqual({ form: 'local', note });
  for (const docker of [usable, absent, unusable, undefined])
    expect(chooseForm('local', docker)).toEqual({ form: 'local' });
});

test('if the user requires Docker and it cannot be used, nothing starts and the error says what to do', () => {
  expect(() => chooseForm('docker', unusable)).toThrow(
    /the engine does not answer.\nStart the engine, or set RUN_WITH=local/,
  );
  expect(() => chooseForm('docker', absent)).toThrow('Install Docker');
});
