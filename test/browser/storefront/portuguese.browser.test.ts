import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { ApiError } from '../../../apis/http/errors.ts';
import { expectAccessible, expectNoTextOverAnother } from '../browser.ts';
import { describeStorefront } from './describe-storefront.ts';

describeStorefront((shop) => {
  test('is in Portuguese if the browser prefers it', async () => {
    shop.fill();
    const { page } = await shop.open({ locale: 'pt-BR' });
    await page.getByRole('heading', { name: 'Produtos' }).waitFor();
    expect(await page.locator('html').getAttribute('lang')).toBe('pt-BR');
    expect(await page.title()).toBe('Vitrine');
    expect(await page.locator('meta[name=description]').getAttribute('content')).toContain('pedido');
    await page.getByText('no valor de 71.234,50').waitFor();
    await expectAccessible(page);
    expect(await page.locator('body').innerText()).not.toMatch(/\b(Stored|Orders|Products|Waiting|Search)\b/);
    await page.setViewportSize({ width: 390, height: 900 });
    await expectNoTextOverAnother(page);
  });

  test('explains a failed search in the language of the page, without internal details', async () => {
    shop.fill();
    shop.answers.failure = new ApiError(503, 'ENDPUT_UNAVAILABLE', 'Unavailable: connect ECONNREFUSED 10.0.0.1.');
    const { page, errors } = await shop.open({ locale: 'pt-BR' });
    const search = page.getByRole('searchbox', { name: 'Buscar produtos' });
    await search.fill('a');
    await page.getByText('A busca falhou: O banco de dados de destino está indisponível.').waitFor();
    shop.answers.failure = new ApiError(503, 'NEW_TROUBLE', 'connect ECONNREFUSED 10.0.0.1');
    await search.fill('b');
    await page.getByText('A busca falhou: A vitrine respondeu com o status 503.').waitFor();
    // Validation errors are shown as the API reports them.
    shop.answers.failure = new ApiError(400, 'INVALID_REQUEST', 'querystring/search is too long');
    await search.fill('c');
    await page.getByText('A busca falhou: querystring/search is too long').waitFor();
    shop.answers.failure = new ApiError(401, 'NOT_LOGGED_IN', 'This needs a login: POST /v0/login.');
    await page.evaluate(`location.hash = 'message=${randomUUID()}'`);
    await page.getByText('Entre para ver esta mensagem.').waitFor();
    expect(await page.locator('body').innerText()).not.toContain('ECONNREFUSED');
    expect(errors()).toEqual([]);
  });
});
