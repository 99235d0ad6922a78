import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import type { Static } from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import type { Balance } from '../../apis/web/balance/schema.ts';
import type { LetterGroupPage, LetterPage } from '../../apis/web/dead-letters/dead-letters.ts';
import type { LetterDetails } from '../../apis/web/dead-letters/letter.ts';
import { describeInChromium } from './in-chromium.ts';
import { printedBy } from '../faults/checker/program.fixture.ts';
import { queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR } from '../harness/secret.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { installedBroker, messagesIn } from '../harness/vhosts.ts';

/** Orders per source: always failing, without a product name, with a price that is too large, and valid. */
const NEGATIVE = 40;
const NAMELESS = 10;
const TOO_DEAR = 10;
const POSITIVE = 20;
const DEAD = 2 * (NEGATIVE + NAMELESS + TOO_DEAR);
const ROWS = DEAD + 2 * POSITIVE;

describeInChromium('with a system behind it, the desk', (chromium) => {
  test('groups dead letters, redrives them with a canary, edits, discards and restores them, and stays balanced', async () => {
    const system = await createSharedSystem({ sources: 2, env: { RETRY_DELAYS: '50ms' } });
    onTestFinished(() => system.stop());
    const apis = await Promise.all([system.embedSource(0), system.embedSource(1)]);
    await system.embedConsumer();
    const storefront = await system.embedStorefront();
    for (const [index, api] of apis.entries()) {
      await call(api, 'POST', '/v0/insert-data', { positive_inserts: POSITIVE, negative_inserts: NEGATIVE });
      await queryOnce(
        system.urls.sources[index] ?? '',
        `insert into orders (product, price, security_check)
             select ' ', n, true from generate_series(1, $1) n union all
             select 'Product ' || n, 1e13 + n, true from generate_series(1, $2) n`,
        [NAMELESS, TOO_DEAR],
      );
      expect((await call(api, 'POST', '/v0/process/run?wait=true')).status).toBe(202);
    }
    const readBalance = async () => (await call(storefront, 'GET', '/v0/balance')).body as Balance;
    const watch = watchBalance(readBalance);
    onTestFinished(() => watch.stop().then(() => undefined));
    await system.untilBalanced();

    const { page, errors } = await chromium.visit(`${storefront.url}/desk`);
    onTestFinished(() => chromium.closePages());
    await page.getByText('3 causes, most frequent first').waitFor();
    await eventually(async () =>
      expect(await page.locator('.group-count').allInnerTexts()).toEqual(
        [2 * NEGATIVE, 2 * NAMELESS, 2 * TOO_DEAR].map(String),
      ),
    );
    await untilBalanced(page, system.systemName(0));
    await logInAt(page);

    // The canary stops after its first message and says why.
    await group(page, 'simulated failure').getByRole('button', { name: 'Redrive' }).click();
    const dialog = page.getByRole('dialog', { name: 'Redrive dead letters' });
    await dialog.getByText(`${2 * NEGATIVE} will be redriven.`).waitFor();
    await dialog.getByRole('button', { name: `Redrive ${2 * NEGATIVE}` }).click();
    await operation(page).getByText('Stopped by canary').waitFor();
    await operation(page)
      .getByText(/simulated failure: succeeds at attempt 6/)
      .waitFor();
    expect(await operation(page).locator('[data-progress=dead_again] dd').innerText()).toBe('1');
    // Without the canary, all of them die again.
    await operation(page).getByRole('button', { name: 'Cancel' }).click();
    await page.getByRole('button', { name: 'Cancel operation' }).click();
    await group(page, 'simulated failure').getByRole('button', { name: 'Redrive' }).click();
    await dialog.getByLabel('Start with a canary').uncheck();
    await dialog.getByRole('button', { name: `Redrive ${2 * NEGATIVE}` }).click();
    await operation(page).getByText('Done').waitFor();
    await eventually(async () =>
      expect(await operation(page).locator('[data-progress=dead_again] dd').innerText()).toBe(String(2 * NEGATIVE)),
    );

    // Edits one on the page, and the others through the API.
    await group(page, 'product is empty').locator('.entry-name').click();
    await page.getByText(`Select all matching (${2 * NAMELESS})`).waitFor();
    await page.locator('#letter-list .letter .letter-row').first().click();
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByRole('button', { name: 'Edit and redrive' }).click();
    const edit = page.getByRole('dialog', { name: 'Edit and redrive' });
    await edit.getByLabel('Product').fill('Found again');
    await edit.getByLabel('Comment').fill('its name was on the receipt');
    await edit.getByRole('button', { name: 'Save and redrive' }).click();
    await letter.locator('.message-state', { hasText: 'Stored' }).waitFor();
    await letter.getByText('its name was on the receipt').waitFor();
    await page.keyboard.press('Escape');
    const { token } = await logIn(storefront);
    await fixAll(storefront, token);

    // Discards the remaining ones, and restores them later.
    await page.getByRole('button', { name: /^Remove filter/ }).click();
    await eventually(async () => expect(await page.locator('.group').count()).toBe(1));
    await group(page, 'simulated failure').getByRole('button', { name: 'Discard' }).click();
    const discard = page.getByRole('dialog', { name: 'Discard dead letters' });
    await discard.getByLabel('Reason').fill('they never succeed');
    await discard.getByRole('button', { name: `Discard ${2 * NEGATIVE}` }).click();
    await page.locator('.notice', { hasText: `Discarding ${2 * NEGATIVE} messages.` }).waitFor();
    await page.getByRole('button', { name: new RegExp(`^Discarded ${2 * NEGATIVE}$`) }).waitFor();
    await untilBalanced(page, system.systemName(1));
    expect(await messagesIn(system.urls.rabbitmq, 'primary_queue')).toBe(0);
    // The queue still has every message that ever died. After a rebuild it has only current dead letters.
    await page.getByText(/^It holds [\d,]+ messages\. [\d,]+ of them are outdated/).waitFor();
    await page.getByRole('button', { name: 'Rebuild' }).click();
    await page.getByText('It holds 0 messages.').waitFor();
    expect(await messagesIn(system.urls.rabbitmq, 'dlq_queue')).toBe(0);
    const restored = await call(storefront, 'POST', '/v0/dead-letters/restore', { selection: { filter: {} } }, token);
    expect(restored.status).toBe(202);
    await eventually(async () => expect(await messagesIn(system.urls.rabbitmq, 'dlq_queue')).toBe(2 * NEGATIVE));

    const each = { rows: ROWS / 2, unpublished: 0, in_flight: 0, dead: NEGATIVE, discarded: 0, difference: 0 };
    await eventually(async () =>
      expect(await readBalance()).toMatchObject({ quiet: true, balanced: true, sources: [each, each] }),
    );
    expect(await watch.stop()).toBeGreaterThan(10);
    expect(
      await system.endput('select state, cycle, count(*)::int as n from messages group by 1, 2 order by 1, 2'),
    ).toEqual([
      { state: 'dead', cycle: 1, n: 2 * NEGATIVE - 1 },
      // The canary's message was redriven twice.
      { state: 'dead', cycle: 2, n: 1 },
      { state: 'stored', cycle: 0, n: 2 * POSITIVE },
      { state: 'stored', cycle: 1, n: 2 * (NAMELESS + TOO_DEAR) },
    ]);
    const audit = await system.endput<{ action: string }>('select distinct action from audit where actor = $1', [
      OPERATOR.name,
    ]);
    expect(audit.map(({ action }) => action)).toEqual(
      expect.arrayContaining(['login', 'redrive', 'cancel', 'edit', 'discard', 'restore', 'rebuild']),
    );
    const { deviations } = await printedBy([
      ...system.urls.sources.flatMap((url, index) => ['--source', `${system.systemName(index)}=${url}`]),
      ...['--endput', system.urls.endput, '--attempt-log', system.urls.attemptLog, '--attempt-log-ttl', '1h'],
      ...['--rabbitmq', system.urls.rabbitmq, '--management', installedBroker().managementUrl, '--settled'],
    ]);
    expect(deviations).toEqual({});
    expect(errors()).toEqual([]);
  });
});

const group = (page: Page, words: string) => page.locator('.group', { hasText: words });
const operation = (page: Page) => page.locator('.operation').first();

async function logInAt(page: Page): Promise<void> {
  await page.locator('#who').getByRole('button', { name: 'Log in' }).click();
  const dialog = page.getByRole('dialog', { name: 'Log in' });
  await dialog.getByLabel('Name').fill(OPERATOR.name);
  await dialog.getByLabel('Password').fill(OPERATOR.password);
  await dialog.getByRole('button', { name: 'Log in' }).click();
  await page.locator('#who').getByText(OPERATOR.name).first().waitFor();
}

const untilBalanced = (page: Page, source: string) =>
  page.locator('.book', { hasText: source }).getByText('Balanced').waitFor();

/** Fixes product and price of every invalid letter. */
async function fixAll(storefront: { url: string }, token: string): Promise<void> {
  const { groups } = (await call(storefront, 'GET', '/v0/dead-letters/groups?state=dead')).body as Static<
    typeof LetterGroupPage
  >;
  const broken = groups.filter(({ reason }) => reason !== 'attempts_exhausted');
  for (const { cause_key } of broken) {
    const { body } = await call(storefront, 'GET', `/v0/dead-letters?state=dead&limit=200&cause_key=${cause_key}`);
    for (const { message_id } of (body as Static<typeof LetterPage>).dead_letters) {
      const found = await call(storefront, 'GET', `/v0/dead-letters/${message_id}`);
      const { state, cycle, body: kept } = found.body as Static<typeof LetterDetails>;
      if (state !== 'dead' || kept === null) continue;
      const message = JSON.parse(kept.text) as { order: object };
      const fixed = { ...message, order: { ...message.order, product: 'Found again', price: '19.90' } };
      const { status } = await call(
        storefront,
        'POST',
        `/v0/dead-letters/${message_id}/edit`,
        { body: fixed, cycle },
        token,
      );
      expect(status).toBe(202);
    }
  }
}

/**
 * Polls the balance and expects that it adds up every time, without negative numbers or differences. `stop` resolves with the
 * number of checks, or rejects if one of them failed.
 */
function watchBalance(read: () => Promise<Balance>) {
  const over = new AbortController();
  let reads = 0;
  const watching = (async () => {
    while (!over.signal.aborted) {
      const { sources } = await read();
      for (const { rows, unpublished, in_flight, stored, dead, discarded, difference } of sources) {
        // A source that is slow to answer has no numbers.
        if (rows === null || unpublished === null || in_flight === null) continue;
        expect(unpublished + in_flight + stored + dead + discarded).toBe(rows);
        expect(in_flight).toBeGreaterThanOrEqual(0);
        expect(difference ?? 0).toBe(0);
      }
      if (sources.every(({ in_flight }) => in_flight !== null)) reads += 1;
      // Without a pause, this would use a whole core.
      await sleep(100);
    }
  })();
  watching.catch(() => undefined);
  return {
    async stop(): Promise<number> {
      over.abort();
      await watching;
      return reads;
    },
  };
}
