import { expect, test } from 'vitest';
import { describeInChromium } from './in-chromium.ts';
import { startMadeUpDesk } from './fake-desk.ts';
import { fakeLetters } from './fake-letters.ts';
import { startMadeUpStorefront } from './fake-storefront.ts';

const maxBytesOf = (path: string) => (path === '/desk' ? 165_000 : 155_000);

describeInChromium('the transfer size', (chromium) => {
  test.each([
    ['/', 'en-US'],
    ['/', 'pt-BR'],
    ['/desk', 'en-US'],
    ['/desk', 'pt-BR'],
  ])('of %s in %s is below its limit, including headers and the first API responses', async (path, locale) => {
    const server = path === '/' ? await startMadeUpStorefront() : await startMadeUpDesk(fakeLetters());
    const context = await chromium.newContext({ locale });
    try {
      const page = await context.newPage();
      const network = await context.newCDPSession(page);
      await network.send('Network.enable');
      let [bytes, files] = [0, 0];
      network.on('Network.loadingFinished', ({ encodedDataLength }) => {
        bytes += encodedDataLength;
        files += 1;
      });
      await page.goto(`${server.url}${path}`);
      await page.locator('#connection[data-state=live]').waitFor();
      if (path === '/desk')
        for (const part of ['balance', 'groups', 'letters', 'operations'])
          await page.locator(`#${part}[aria-busy=false]`).waitFor();
      expect(files).toBeGreaterThan(20);
      expect(bytes).toBeGreaterThan(60_000);
      expect(bytes).toBeLessThan(maxBytesOf(path));
    } finally {
      await context.close();
      await server.stop();
    }
  });
});
