import { html, nothing } from 'lit-html';
import { icon, panel } from '../../../../../apis/pages/browser/view/html.js';
import { ask, mayPass, post, RequestFailed, whyItFailed } from '../../../../../apis/pages/browser/view/request.js';
import { outcome, whyRefused } from './preview.js';
import { IMPORTS, upload } from './request.js';

/** @import { ImportPage } from './preview.js' */
/** @import { Progress, Result } from './request.js' */
/** @typedef {{ published: number, unpublished: number, state: string }} Publishing */

/** In milliseconds. */
const POLL_INTERVAL = 500;

/** Waits for one interval and fetches the progress. Retries while the server is unavailable. @param {string} path */
async function progressOf(path) {
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL));
    try {
      return await ask(path, {}, AbortSignal.timeout(10_000));
    } catch (error) {
      if (!mayPass(error)) throw error;
    }
  }
}

/** Imports a file, publishes its orders and shows the progress. @param {ImportPage} page */
export function createRun(page) {
  const { text, count } = page.text;
  /** Retries with the same idempotency key, which resumes the import. @type {(() => Promise<void>) | undefined} */
  let again;
  let isBusy = false;
  let failure = '';
  /** Upload progress from 0 to 1. */
  let uploaded = 0;
  /** @type {Progress | undefined} */
  let progress;
  /** @type {Result | undefined} */
  let result;
  /** @type {Publishing | undefined} */
  let publishing;
  let publishFailure = '';

  /** @param {() => Promise<void>} work */
  async function whileBusy(work) {
    if (isBusy) return;
    isBusy = true;
    page.draw();
    try {
      await work();
    } finally {
      isBusy = false;
      page.draw();
    }
  }

  /** @param {File} file @param {Record<string, string>} parameters @param {string} key */
  const send = (file, parameters, key) =>
    whileBusy(async () => {
      [failure, uploaded, progress] = ['', 0, undefined];
      const onProgress = (/** @type {number} */ share) => {
        uploaded = share;
        page.draw();
      };
      try {
        const { accepted, refused } = await upload(file, { ...parameters, wait: 'false' }, { key, onProgress });
        // A rejection here means that the file has changed since the preview.
        if (refused) throw new RequestFailed(400, whyRefused(page, refused));
        progress = /** @type {Progress} */ (accepted);
        // The response to the upload has no result, even if the import has finished, as after a lost response.
        while (!progress.result && progress.state !== 'interrupted') {
          page.draw();
          progress = /** @type {Progress} */ (await progressOf(`${IMPORTS}/${progress.import_id}`));
        }
        if (!progress.result) {
          failure = text('importing.stopped');
          return;
        }
        result = progress.result;
        page.announce(count('importing.done', result.rows));
      } catch (error) {
        failure = whyItFailed(error, page.text);
      }
    });

  const publish = () =>
    whileBusy(async () => {
      publishFailure = '';
      try {
        await post('/v0/process/run').catch((/** @type {unknown} */ error) => {
          // If the source is already publishing, it will pick up these orders too.
          if (!(error instanceof RequestFailed) || error.code !== 'RUN_IN_PROGRESS') throw error;
        });
        do {
          publishing = /** @type {Publishing} */ (await progressOf('/v0/process'));
          page.draw();
        } while (publishing.state === 'running' && publishing.unpublished > 0);
      } catch (error) {
        publishFailure = text('publish.failed', { why: whyItFailed(error, page.text) });
      }
    });

  const bar = (/** @type {string} */ label, /** @type {number} */ share) =>
    html`<label class="stack small">${label} <progress .value=${share}></progress></label>`;

  function importing() {
    if (failure !== '') {
      return html`
        <p class="well small" data-tone="bad" role="alert">${text('importing.failed', { why: failure })}</p>
        <button type="button" class="button is-primary" @click=${again}>${text('importing.again')}</button>
      `;
    }
    if (!progress) return bar(text('importing.sending'), uploaded);
    return bar(count('importing.rows', progress.rows), progress.progress);
  }

  function published() {
    if (!publishing || publishing.unpublished > 0) {
      const button = html`<button type="button" class="button is-primary" @click=${publish}>
        ${icon('play')} ${text('publish.now')}
      </button>`;
      return isBusy
        ? html`<p role="status">${count('publish.running', publishing?.published ?? 0)}</p>`
        : html`<p>${text('publish.next')}</p>
            ${button}`;
    }
    return html`<p class="firm" role="status">${text('publish.all')}</p>`;
  }

  return {
    isBusy: () => isBusy,
    /** Whether there is an import to show instead of the preview. */
    isActive: () => again !== undefined,
    reset() {
      again = progress = result = publishing = undefined;
      failure = publishFailure = '';
    },
    /** @param {File} file @param {Record<string, string>} parameters */
    start(file, parameters) {
      const key = `${new Date().toISOString()} ${Math.random()}`;
      again = () => send(file, parameters, key);
      return again();
    },
    view: () =>
      panel(
        'importing',
        text('importing.title'),
        { isBusy },
        html`<div class="surface entry">
          ${
            result
              ? html`<p class="big" role="status">${count('importing.done', result.rows)}</p>
                  ${outcome(page, result)} ${result.rows > 0 ? published() : nothing}
                  <p class="well fault small firm" data-tone="bad" role="alert">${publishFailure}</p>`
              : importing()
          }
        </div>`,
      ),
  };
}
