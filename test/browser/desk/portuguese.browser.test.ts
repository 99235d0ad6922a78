import { expect, test } from 'vitest';
import { expectAccessible } from '../browser.ts';
import { expectNoEnglish, pt } from '../left-over-english.ts';
import { ID } from '../fake-id.ts';
import { fakeLetter } from '../fake-letters.ts';
import { describeDesk } from './describe-desk.ts';
import { book, operation } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  test('is in Portuguese if the browser prefers it', async () => {
    const { page } = await desk.open({ locale: 'pt-BR' });
    await page.getByRole('heading', { name: 'Balanço' }).waitFor();
    await page.getByText('3 causas, as mais frequentes primeiro').waitFor();
    expect(await page.locator('html').getAttribute('lang')).toBe('pt-BR');
    expect(await page.title()).toBe('Mensagens mortas');
    desk.state.isAway = true;
    await page
      .getByText(/A atualização falhou: O banco de dados de destino está indisponível\./)
      .first()
      .waitFor();
    desk.state.isAway = false;
    await page.locator('#connection[data-state=live]').waitFor();
    await page.locator('#who').getByRole('button', { name: 'Entrar' }).click();
    await expectAccessible(page);
    expect(await page.locator('body').innerText()).not.toContain('ECONNREFUSED');
    expect(await page.locator('body').innerText()).not.toMatch(
      /\b(Dead|Stored|Redrive|Discard|Choose|Log in|Balance)\b/,
    );
  });

  test('explains in Portuguese why a canary stopped and what an operation is waiting for', async () => {
    const { page, allErrors } = await desk.open({ locale: 'pt-BR' });
    await page.locator('#who').getByRole('button', { name: 'Entrar' }).click();
    const login = page.getByRole('dialog', { name: 'Entrar' });
    await login.getByLabel('Nome').fill('ana');
    await login.getByLabel('Senha').fill('right');
    await login.getByRole('button', { name: 'Entrar' }).click();
    await page.getByText('Selecionar todas as correspondentes (120)').click();
    await page.locator('#letter-actions').getByRole('button', { name: 'Reenviar' }).click();
    await page.getByRole('button', { name: 'Reenviar 120' }).click();
    await operation(page)
      .getByText(/^mortas de novo neste lote: 1 de 1 \(100%, limite 0%\); erro mais frequente: .* · lote do canário:/)
      .waitFor();
    await page
      .locator('.notice', { hasText: 'O canário parou um reenvio: mortas de novo neste lote: 1 de 1' })
      .waitFor();
    for (const redrive of desk.state.operations) redrive.waitsFor = 'ECONNREFUSED';
    await operation(page).getByText('em espera: o broker de mensagens está indisponível (ECONNREFUSED)').waitFor();
    expect(await page.locator('body').innerText()).not.toMatch(/died again|waiting|unavailable/);
    expect(allErrors()).toEqual([]);
  });

  test('contains no English in Portuguese, in any dialog', async () => {
    const invalid = {
      reason: 'invalid_message',
      error_kind: 'invalid_message',
      error_message: 'preço inválido: "-1.00"',
    };
    desk.state.letters = Array.from({ length: 60 }, (_, index) =>
      fakeLetter({
        title: 'Caneca branca',
        error_message: 'falha simulada: nunca dá certo',
        minutesAgo: index,
        ...(index === 0 && { message_id: ID, price: '-1.00', ...invalid }),
      }),
    );
    desk.state.books = new Map([
      ['system_1', { rows: 5_460, stored: 5_402, missing: 0 }],
      ['system_2', { rows: 3_500, stored: 3_500, missing: 3 }],
    ]);
    const { page, errors } = await desk.open({ locale: 'pt-BR' });
    const button = (name: string) => page.locator('dialog[open]').getByRole('button', { name, exact: true });
    const closed = async () => {
      // Dialogs can be stacked.
      while ((await page.locator('dialog[open]').count()) > 0) await page.keyboard.press('Escape');
    };
    await book(page, 'system_1').getByText('2 pedidos a mais do que linhas').waitFor();
    await expectNoEnglish(page, 'logged out');
    await page
      .locator('#audit')
      .getByRole('button', { name: pt('show') })
      .click();
    await page.getByLabel(pt('login.name'), { exact: true }).fill('ana');
    await page.getByLabel(pt('login.password'), { exact: true }).fill('errada');
    await button(pt('login.submit')).click();
    await page.getByText(pt('error.code.LOGIN_REFUSED')).waitFor();
    await expectNoEnglish(page, 'a login that is refused');
    await page.getByLabel(pt('login.password'), { exact: true }).fill('right');
    await button(pt('login.submit')).click();
    await page.getByText(pt('audit.action.login'), { exact: true }).waitFor();
    await expectNoEnglish(page, 'the audit');
    await closed();
    for (const source of ['system_1', 'system_2']) {
      await book(page, source).locator('[data-part=link]').click();
      await page
        .locator('dialog[open]')
        .getByText(/(linhas existentes estão na conta|verificar todas as linhas)/)
        .first()
        .waitFor();
      await expectNoEnglish(page, `unaccounted rows of ${source}`);
      await closed();
    }
    await page.getByText('Selecionar todas as correspondentes (60)').click();
    await page
      .locator('#letter-actions')
      .getByRole('button', { name: pt('action.discard') })
      .click();
    await page.locator('dialog[open]').getByText('serão descartadas.').waitFor();
    await button('Descartar 60').click();
    await page.getByText(pt('discard.reason.missing')).waitFor();
    await expectNoEnglish(page, 'a discard without a reason');
    await closed();
    await page
      .locator('#letter-actions')
      .getByRole('button', { name: pt('action.redrive') })
      .click();
    await page.locator('dialog[open]').getByText('serão reenviadas.').waitFor();
    await expectNoEnglish(page, 'a redrive');
    await button('Reenviar 60').click();
    await operation(page).getByText('mortas de novo neste lote').waitFor();
    await expectNoEnglish(page, 'an operation that its canary stopped');
    await operation(page)
      .getByRole('button', { name: /^1 mortas? de novo/ })
      .click();
    await page.locator('dialog[open] tbody tr').waitFor();
    await expectNoEnglish(page, 'what died again');
    await page.locator('dialog[open] tbody').getByRole('button').click();
    await page.getByText(pt('letter.history')).waitFor();
    await page.locator('#letter-body summary').click();
    await page.locator('#letter-headers summary').click();
    await expectNoEnglish(page, 'a letter that died again');
    await closed();
    await operation(page)
      .getByRole('button', { name: pt('operation.cancel') })
      .click();
    await page.getByText(pt('operation.cancel.title')).waitFor();
    await expectNoEnglish(page, 'the question before a cancel');
    await button(pt('operation.cancel.submit')).click();
    await closed();
    await page.evaluate(`location.hash = '#letter=${ID}'`);
    await button(pt('action.edit')).click();
    await page.getByLabel(pt('edit.json')).fill('{');
    await button(pt('edit.submit')).click();
    await page.getByText(pt('edit.fault')).waitFor();
    await expectNoEnglish(page, 'an edit with a fault');
    expect(errors()).toEqual([]);
  });
});
