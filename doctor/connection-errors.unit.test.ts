import { expect, test } from 'vitest';
import { ManagementError } from '../rabbitmq/management.ts';
import { registerPassword } from '../runtime/database-passwords.ts';
import { explainConnectionError } from './connection-errors.ts';
import { targetOf } from '../runtime/connection-errors.ts';

const failure = (code: string, message = '') => Object.assign(new Error(message), { code });
const URL_OF_SHOP = 'postgres://clerk:hush@db.example/shop';
const explain = (error: Error, env: NodeJS.ProcessEnv = { DESTINATION_DATABASE_URL: URL_OF_SHOP }) =>
  explainConnectionError(error, targetOf(env, 'DESTINATION_DATABASE_URL', URL_OF_SHOP, 5432));

test.each([
  [failure('ENOTFOUND'), 'the host name in db.example:5432 cannot be resolved'],
  [failure('CERT_HAS_EXPIRED'), 'renew it'],
  [failure('ERR_TLS_CERT_ALTNAME_INVALID'), 'is for another host name'],
  [failure('DEPTH_ZERO_SELF_SIGNED_CERT'), 'set NODE_EXTRA_CA_CERTS'],
  [failure('28000', 'no pg_hba.conf entry for host "10.0.0.1", user "clerk"'), 'add a line to its pg_hba.conf'],
  [failure('53300', 'sorry, too many clients already'), 'raise max_connections'],
  [failure('53300', 'too many connections for role "clerk"'), 'alter role'],
  [failure('57P03', 'the database system is starting up'), 'is starting or stopping'],
  [new Error('it refuses a frameMax below 8192', { cause: failure('ECONNRESET') }), 'remove it from'],
  [new Error('timeout expired'), 'a firewall lets connections from here pass'],
  [new AggregateError([failure('ECONNREFUSED')]), 'nothing listens on db.example:5432'],
  [new Error('the fetch failed', { cause: failure('ECONNREFUSED') }), 'nothing listens on db.example:5432'],
  [new Error('something new'), 'cannot be used: something new. Check DESTINATION_DATABASE_URL'],
])('%s has its own remedy, without a password', (error, remedy) => {
  expect(explain(error)).toContain(remedy);
  expect(explain(error)).not.toContain('hush');
});

test('if a setting is missing, the remedy is to set it or to run everything on this machine', () => {
  expect(explain(failure('ECONNREFUSED'), {})).toMatch(
    /^DESTINATION_DATABASE_URL is not set, .*: order-ingestion start$/,
  );
});

test('a refused login points to the password function, if the URL has one', () => {
  const url = 'postgres://iam@db.example/shop';
  registerPassword(url, () => 'token');
  const target = targetOf({}, 'DESTINATION_DATABASE_URL', url, 5432);
  expect(explainConnectionError(failure('28P01'), target)).toContain('what the function databasePassword returns');
  expect(explain(failure('28P01'))).toContain('correct user and password in DESTINATION_DATABASE_URL');
});

test('MongoDB URLs can name several hosts', () => {
  const url = 'mongodb://writer:hush@a.example,b.example:27018/attempts?replicaSet=rs';
  const { address, user, name } = targetOf({}, 'ATTEMPT_LOG_URL', url, 27017);
  expect([address, user, name]).toEqual(['a.example:27017, b.example:27018', 'writer', 'attempts']);
});

test('a management API that does not respond may be that of a hosted broker', () => {
  const address = 'https://b-1.example:15671';
  const error = new ManagementError(`${address} does not respond: refused`, { cause: failure('ECONNREFUSED') });
  expect(explainConnectionError(error, targetOf({ RABBITMQ_URL: 'set' }, 'RABBITMQ_URL', address, 15672))).toMatch(
    /^nothing listens.*Amazon MQ and CloudAMQP.*=https:\/\/b-1\.example$/,
  );
});
