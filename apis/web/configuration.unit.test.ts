import { join } from 'node:path';
import { expect, test } from 'vitest';
import { configureTeams, NO_TEAMS } from '../../messages/teams.ts';
import { readWebConfiguration } from './configuration.ts';

test('a trusted proxy is an address or a network, but never the whole internet', () => {
  const read = (TRUSTED_PROXIES: string) => readWebConfiguration({ TRUSTED_PROXIES }).trustedProxies;
  expect(read('10.0.0.5, 172.16.0.0/12,::1,fd00::/8')).toBe('10.0.0.5, 172.16.0.0/12,::1,fd00::/8');
  expect(read('')).toBe('');
  for (const wrong of ['0.0.0.0/0', '10.0.0.0/33', 'proxy', 'true', '10.0.0.5,', '::/129'])
    expect(() => read(wrong), wrong).toThrow('TRUSTED_PROXIES names');
});

test('the secrets folder of the desk follows LOCAL_DIR, unless it is set', () => {
  const folderOf = (env: NodeJS.ProcessEnv) => readWebConfiguration(env).secretsFolder;
  expect(folderOf({ LOCAL_DIR: '/data' })).toBe('/data/desk');
  expect(folderOf({ LOCAL_DIR: '/data', DESK_SECRETS_FOLDER: '/secrets' })).toBe('/secrets');
  expect(folderOf({})).toBe(join(process.cwd(), '.local', 'desk'));
});

test('single sign-on is refused unless it has a trusted proxy and gives someone a role', () => {
  const complete = { TRUSTED_PROXIES: '10.0.0.5', SSO_USER_HEADER: 'X-User', SSO_VIEWER_GROUPS: '*' };
  const read = (changes: NodeJS.ProcessEnv) => () => readWebConfiguration({ ...complete, ...changes }, NO_TEAMS);
  expect(read({})).not.toThrow();
  expect(read({ TRUSTED_PROXIES: '' })).toThrow('SSO_USER_HEADER needs TRUSTED_PROXIES');
  expect(read({ SSO_VIEWER_GROUPS: '' })).toThrow('nobody gets a role');
  expect(read({ SSO_USER_HEADER: '' })).toThrow('SSO_VIEWER_GROUPS needs SSO_USER_HEADER');
  expect(read({ SSO_OPERATOR_GROUPS: 'on-call' })).toThrow('SSO_OPERATOR_GROUPS needs SSO_GROUPS_HEADER');
});

test('teams need a login for reading, and their groups need the header of groups', () => {
  const teams = configureTeams({ billing: { queues: ['billing.*'], operators: ['billing-devs'] } });
  const sso = { TRUSTED_PROXIES: '10.0.0.5', SSO_USER_HEADER: 'X-User' };
  const read = (env: NodeJS.ProcessEnv) => () => readWebConfiguration(env, teams);
  expect(read({})).not.toThrow();
  expect(read({ DESK_READING: 'login' })).toThrow('would show the queues of all teams without a login');
  expect(read(sso)).toThrow('needs SSO_GROUPS_HEADER');
  expect(read({ ...sso, SSO_GROUPS_HEADER: 'X-Groups' })).not.toThrow();
});
