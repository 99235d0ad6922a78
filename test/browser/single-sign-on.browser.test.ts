// The members of teams log in through a real oauth2-proxy.
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { startTeams, type TeamDesk } from '../../desk/teams/teams.fixture.ts';
import { freePort } from '../../local/services/ports.ts';
import { connects, findOnPath, startProcess, untilReady } from '../../local/services/process.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';
import { CLIENT, startIdentityProvider } from '../harness/identity-provider.ts';
import { rows } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

const program = findOnPath('oauth2-proxy');

describe.skipIf(!program)(`oauth2-proxy${program ? '' : ' (SKIPPED: oauth2-proxy is not installed)'}`, () => {
  describeInChromium('in front of a desk with teams', (chromium) => {
    let desk: TeamDesk;
    let provider: Awaited<ReturnType<typeof startIdentityProvider>>;
    let proxy: ReturnType<typeof startProcess>;
    let url: string;
    let theirs: string[];

    beforeAll(async () => {
      const port = await freePort();
      url = `http://127.0.0.1:${port}`;
      provider = await startIdentityProvider();
      desk = await startTeams({
        settings: {
          DESK_URL: url,
          TRUSTED_PROXIES: '127.0.0.1',
          SSO_USER_HEADER: 'X-Forwarded-Email',
          SSO_GROUPS_HEADER: 'X-Forwarded-Groups',
          SSO_OPERATOR_GROUPS: 'platform',
        },
      });
      const args = [
        ...[`--http-address=127.0.0.1:${port}`, `--upstream=${desk.url}`, `--redirect-url=${url}/oauth2/callback`],
        ...['--provider=oidc', `--oidc-issuer-url=${provider.url}`, '--email-domain=*', '--skip-provider-button'],
        ...[`--client-id=${CLIENT.id}`, `--client-secret=${CLIENT.secret}`],
        ...[`--cookie-secret=${'Hush'.repeat(8)}`, '--cookie-secure=false'],
      ];
      proxy = startProcess({ name: 'oauth2-proxy', file: program ?? '', args });
      await untilReady(proxy, () => connects(port), LONGEST_WAIT);
      await desk.park('billing.invoices', 2);
      theirs = await desk.park('zebra.mail', 3);
    });
    afterEach(() => chromium.closePages());
    afterAll(async () => {
      await proxy.kill();
      provider.stop();
      await desk.stop();
    });

    async function visitAs(groups: string[], path: string) {
      provider.logInNextAs({ email: 'user@example.com', groups });
      const { page } = await chromium.visit(url + path);
      const { request } = page.context();
      return {
        page,
        request,
        pause: async (queue: string) =>
          (await request.post(`${url}/v0/retries/pause`, { data: { queue }, headers: { origin: url } })).status(),
      };
    }

    test("a member gets the team's queues and its live feed, and cannot claim another group", async () => {
      const { page, request, pause } = await visitAs(['staff', 'billing-devs'], '/');
      const names = page.locator('#ranking .kind-name');
      await eventually(async () =>
        expect(await names.allInnerTexts()).toEqual(['billing.invoices', 'billing.refunds']),
      );
      await page.locator('#connection[data-state=live]').waitFor();
      expect(await page.locator('#who').innerText()).toMatch(/user@example.com\s+operator in billing/i);

      const headers = { 'x-forwarded-groups': 'platform' };
      expect((await request.get(`${url}/v0/dead-letters/${theirs[0]}`, { headers })).status()).toBe(404);
      expect([await pause('billing.refunds'), await pause('zebra.mail')]).toEqual([200, 404]);
    });

    test('a user has the role of their group in each team', async () => {
      const { page, request, pause } = await visitAs(['support', 'mail-devs'], '/desk?queue=billing.invoices');
      await eventually(async () => expect(await rows(page).count()).toBe(2));
      expect([await pause('billing.invoices'), await pause('zebra.sms')]).toEqual([403, 200]);

      await request.post(`${url}/v0/dead-letters/redrive`, {
        data: { selection: { filter: {} } },
        headers: { origin: url },
      });
      await eventually(async () => expect(await desk.statesOf(theirs)).toEqual(['stored', 'stored', 'stored']));
      expect([desk.delivered('zebra.mail'), desk.delivered('billing.invoices')]).toEqual([3, 0]);
    });

    test('a global group gives everything, and an unknown one nothing', async () => {
      const statusFor = async (group: string, path: string) =>
        (await (await visitAs([group], '/')).request.get(url + path)).status();
      expect(await statusFor('platform', '/v0/lanes')).toBe(200);
      expect(await statusFor('billing-devs', '/v0/lanes')).toBe(403);
      expect(await statusFor('sales', '/v0/queues')).toBe(403);
    });
  });
});
