import { expect, onTestFinished, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { startSystem } from '../system.fixture.ts';

const TOKEN = 'tok4f9a8b7c6d';

test('a credential among the headers is neither shown nor found, and the service gets it back after an edit', async () => {
  const system = await startSystem(installedBroker(), { kinds: [deadLettersOf('brief.dlq', { watch: '0s' })] });
  onTestFinished(() => system.stop());
  await system.declare('mail', 'brief.dlq');
  const headers = { Authorization: `Bearer ${TOKEN}`, tenant: 'acme', 'x-error': `${TOKEN} has expired` };
  system.channel.publish('events', 'to.mail', Buffer.from('{"n":1}'), { messageId: 'one', headers });
  await system.reject('mail');
  await eventually(async () => expect(await system.letters('mail')).toHaveLength(1));
  const [{ message_id: id } = expect.unreachable()] = await system.letters('mail');

  async function expectHidden() {
    const paths = ['', '/export', '/groups', `/${id}`, `/${id}/body`].map((path) => `/v0/dead-letters${path}`);
    const shown = JSON.stringify(await Promise.all([...paths, `/v0/messages/${id}?received=true`].map(system.get)));
    expect(shown).toContain('"Authorization":"[hidden]"');
    expect(shown).not.toMatch(new RegExp(`${TOKEN}|rawProperties`));
  }
  await expectHidden();
  expect(await system.get(`/v0/dead-letters?q=${TOKEN}`)).toMatchObject({ dead_letters: [] });
  expect(await system.get('/v0/dead-letters?where=header.Authorization~tok')).toMatchObject({ code: 'FIELD_HIDDEN' });
  expect(await system.get(`/v0/dead-letters/${id}/draft`)).toMatchObject({
    text: '{"n":1}',
    headers: { Authorization: '[hidden]', tenant: 'acme' },
  });

  await system.post(`/v0/dead-letters/${id}/edit`, {
    cycle: 0,
    changes: { text: '{"n":2}', headers: { tenant: 'initech' } },
  });
  const { content, properties } = await system.take('mail');
  expect(content.toString()).toBe('{"n":2}');
  expect(properties.headers).toMatchObject({ Authorization: `Bearer ${TOKEN}`, tenant: 'initech' });
  await expectHidden();
});
