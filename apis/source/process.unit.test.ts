import { expect, test } from 'vitest';
import demonstration from '../../ingestion.config.ts';
import { environmentOf } from '../../config/define.ts';
import { pluginSourceOf } from '../../messages/plugin.ts';
import { type SourceOrigin, sourceService } from './process.ts';

const { kinds } = demonstration;
const serviceWith = (env: NodeJS.ProcessEnv) => () =>
  sourceService(env, kinds, pluginSourceOf(kinds) as SourceOrigin, []);

test.each(['0.0.0.0', '::', '10.0.0.5', 'source.example', '127.0.0.1.example'])(
  'a source without a token refuses to listen on %s, and names both remedies',
  (HTTP_HOST) => {
    expect(serviceWith({ HTTP_HOST })).toThrow(/SOURCE_API_TOKEN is not set.*SOURCE_API_OPEN: 'on'/);
  },
);

test.each([
  ['the default address', {}],
  ['IPv6 loopback', { HTTP_HOST: '::1' }],
  ['a token', { HTTP_HOST: '0.0.0.0', SOURCE_API_TOKEN: 's'.repeat(32) }],
  ['the config of the demonstration', environmentOf(demonstration, { HTTP_HOST: '0.0.0.0', SOURCE_API_OPEN: '' })],
])('a source accepts %s', (_what, env) => {
  expect(serviceWith(env)).not.toThrow();
});
