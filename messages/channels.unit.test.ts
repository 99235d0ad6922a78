import { inspect } from 'node:util';
import { expect, test } from 'vitest';
import { order } from '../plugins/orders/kind.ts';
import { defineConfig } from '../plugins/preset/config.ts';
import { faultsOfCredentials, slack, webhook } from './channels.ts';

const ADDRESS = 'https://chat.example.com/hooks/hunter2';
/** Options may have any form, as in a program in JavaScript. */
const configOf = (notify: unknown) => defineConfig({ kinds: [order], ...({ notify } as object) });

test('channels get names and a period, and a printed config shows neither URLs nor secrets', () => {
  const config = configOf([
    slack(ADDRESS),
    slack(ADDRESS, { every: '1h', kinds: [order] }),
    webhook(ADDRESS, { secret: 'whsec_hunter22', name: 'pager' }),
  ]);
  expect(config.notify).toMatchObject([
    { name: 'slack', every: 900_000 },
    { name: 'slack-2', every: 3_600_000, kinds: ['order'] },
    { name: 'pager' },
  ]);
  expect(config.notify.flatMap(faultsOfCredentials)).toEqual([]);
  expect(inspect(config.notify, { depth: null })).not.toContain('hunter2');
});

test.each([
  [slack(ADDRESS), 'notify must be a list'],
  [[ADDRESS], 'notify[0] is not a channel'],
  [[slack(ADDRESS, { evry: '1h' } as object)], 'Did you mean every?'],
  [[slack(ADDRESS, { every: '1s' })], 'every must be a duration from 10s to 24h'],
  [[slack(ADDRESS, { kinds: ['mail'] })], 'this config has no kind "mail"'],
  [[slack(ADDRESS, { queues: 'billing.*' } as object)], 'notify[0]: queues must be a list with at least one pattern'],
  [[slack(ADDRESS, { queues: [] })], 'queues must be a list with at least one pattern'],
  [[slack(ADDRESS, { queues: ['billing', /mail/] } as object)], 'queues[1] must be the name of a queue, or a pattern'],
  [[slack(ADDRESS, { queues: [''] })], 'queues[0] must be the name of a queue, or a pattern'],
  [[webhook(ADDRESS, { secret: '', queues: ['@staging'] })], "of a virtual host, write '*@staging'"],
  [[slack(ADDRESS), slack(ADDRESS, { name: 'slack' })], 'two channels are named slack'],
])('mistake %# in notify is refused', (notify, fault) => {
  expect(() => configOf(notify)).toThrow(fault);
});

test('a config loads without URLs and secrets, and their faults do not quote them', () => {
  const { notify } = configOf([
    slack(undefined),
    webhook('hunter2', { secret: 'hunter2!' }),
    webhook(ADDRESS, { secret: '' }),
  ]);
  const faults = notify.flatMap(faultsOfCredentials);
  expect(faults).toEqual([
    expect.stringContaining('"slack": its URL is missing'),
    expect.stringContaining('"webhook": its URL is not a valid'),
    expect.stringContaining('"webhook": its secret is not whsec_'),
    expect.stringContaining('"webhook-2": its secret is missing'),
  ]);
  expect(faults.join()).not.toContain('hunter2');
});
