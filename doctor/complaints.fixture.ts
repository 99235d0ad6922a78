import { expect } from 'vitest';
import { defineConfig, order } from '../index.ts';
import type { Kinds } from '../messages/message-kind.ts';
import { SIGNING_SECRET, tellsSecret } from '../test/harness/secret.ts';
import { runDoctor } from './doctor.ts';
import type { Finding } from './finding.ts';

export const config = defineConfig({ kinds: [order], sources: { system_1: {} }, keep: 'forever' });

/** Keeps tests from reaching servers that they did not start: no setting has its default address. */
export const NOWHERE = {
  ...{ RABBITMQ_URL: 'amqp://127.0.0.1:1', RABBITMQ_MANAGEMENT_URL: 'http://127.0.0.1:1' },
  ...{ DESTINATION_DATABASE_URL: 'postgres://127.0.0.1:1/a', ATTEMPT_LOG_URL: 'postgres://127.0.0.1:1/b' },
  ...{ SOURCE_DATABASE_URL: 'postgres://127.0.0.1:1/c', REDIS_URL: 'redis://127.0.0.1:1' },
  ...{ CONSUMER_HTTP_PORT: '0', WEB_HTTP_PORT: '0', DESK_SIGNING_SECRET: SIGNING_SECRET },
};

/** Returns the findings that are not `ok`, optionally for one subject only. */
export async function complaints(
  env: Record<string, string>,
  subject?: string,
  kinds: Kinds = config.kinds,
): Promise<Finding[]> {
  const findings = await runDoctor({ ...NOWHERE, ...env }, { ...config, kinds });
  expect(findings.filter(({ message }) => tellsSecret(message))).toEqual([]);
  return findings.filter((finding) => finding.status !== 'ok' && [undefined, finding.subject].includes(subject));
}

export const messagesOf = (findings: readonly Finding[]): string => findings.map(({ message }) => message).join('\n');
