import { expect, onTestFinished, test } from 'vitest';
import { createSourceUser, createVhost, eachBroker } from '../test/harness/vhosts.ts';
import { withMarkers } from './markers.ts';

for (const { title, broker } of eachBroker())
  test.skipIf(!broker)(`${title} has at most one marker, which a comparison does not change`, async () => {
    if (!broker) return;
    const vhost = await createVhost(broker);
    onTestFinished(() => vhost.delete().then(() => undefined));
    const access = { url: vhost.url, heartbeat: 60, prefix: '' };
    await withMarkers(access, async ({ compare, replace }) => {
      const compareBoth = async () => [await compare('a'), await compare('b')];
      expect(await compareBoth()).toEqual(['none', 'none']);
      await replace('a');
      expect(await compareBoth()).toEqual(['same', 'other']);
      await replace('b');
      expect(await compareBoth()).toEqual(['other', 'same']);
    });
    await withMarkers({ ...access, url: await createSourceUser(broker, vhost.url) }, async ({ compare, replace }) =>
      expect([await compare('b'), await replace('a')]).toEqual(['forbidden', false]),
    );
  });
