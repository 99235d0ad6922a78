import { html, nothing } from 'lit-html';
import { importTexts } from '../text/import-texts.js';
import { byId, draw, foreignText, icon, panel } from '../../../../../apis/pages/browser/view/html.js';
import { startPage } from '../../../../../apis/pages/browser/view/page.js';
import { ask, whyItFailed } from '../../../../../apis/pages/browser/view/request.js';
import { corrections, DEFAULT_PARAMETERS, withChoice } from './corrections.js';
import { previewPanel, whyRefused } from './preview.js';
import { upload } from './request.js';
import { createRun } from './run.js';

/** @import { Preview, Question, Understood } from './request.js' */

const page = startPage(importTexts);
const { text } = page.text;

/** @type {File | undefined} */
let file;
/** Query parameters that override format detection. @type {Record<string, string>} */
let parameters = {};
/** The file format detected by the server. @type {Understood | null} */
let understood = null;
/** Questions from the server that the user has to answer. @type {readonly Question[]} */
let questions = [];
/** @type {Preview | undefined} */
let preview;
let failure = '';
/** Upload progress from 0 to 1. Only set while a preview is loading. @type {number | undefined} */
let uploaded;
let previewing = new AbortController();
let system = '';

const run = createRun(page);

/** @param {string} parameter @param {string} value */
function correct(parameter, value) {
  parameters = withChoice(parameters, parameter, value);
  void loadPreview();
}

/** Requests a dry run of the import, and shows its preview. */
async function loadPreview() {
  if (!file) return;
  previewing.abort();
  previewing = new AbortController();
  const { signal } = previewing;
  [preview, questions, failure, uploaded] = [undefined, [], '', 0];
  page.draw();
  try {
    const onProgress = (/** @type {number} */ share) => {
      if (signal.aborted) return;
      uploaded = share;
      page.draw();
    };
    const { accepted, refused } = await upload(file, { ...parameters, dry_run: 'true' }, { signal, onProgress });
    if (signal.aborted) return;
    if (refused) [questions, understood, failure] = [refused.questions, refused.understood, whyRefused(page, refused)];
    else ({ understood } = preview = /** @type {Preview} */ (accepted));
  } catch (error) {
    if (signal.aborted) return;
    failure = whyItFailed(error, page.text);
  }
  uploaded = undefined;
  page.draw();
  page.announce(preview ? page.text.count('preview.rows', preview.rows) : failure);
}

/** @param {File | undefined} chosen */
function choose(chosen) {
  if (!chosen || run.isBusy()) return;
  file = chosen;
  [parameters, understood] = [DEFAULT_PARAMETERS, null];
  run.reset();
  void loadPreview();
}

const start = () => file && void run.start(file, parameters);

/** @param {Event} event */
function onChosen({ target }) {
  const input = /** @type {HTMLInputElement} */ (target);
  choose(input.files?.[0]);
  // Clear the input, so that the user can choose the same file again after correcting it.
  input.value = '';
}

const filePanel = () =>
  panel(
    'file',
    text('file.title'),
    { isBusy: uploaded !== undefined, head: html`<p class="note">${system && text('file.into', { system })}</p>` },
    html`
      <div class="surface entry">
        <div class="drop stack" id="drop">
          ${file ? html`<p class="firm">${foreignText(file.name)}</p>` : nothing}
          <p class="cluster">
            <label class="button ${file ? '' : 'is-primary'}">
              ${text(file ? 'file.another' : 'file.choose')}
              <input class="unseen" type="file" id="chosen-file" @change=${onChosen} />
            </label>
            <span class="quiet drop-hint">${text('file.drop')}</span>
          </p>
          <p class="note">${text('file.formats')}</p>
        </div>
        ${
          uploaded === undefined
            ? nothing
            : html`<label class="stack small">
                ${text('file.reading', { file: file?.name ?? '' })}
                <progress .value=${uploaded}></progress>
              </label>`
        }
        <p class="well fault small firm" data-tone="bad" role="alert">${failure}</p>
        ${run.isActive() ? nothing : corrections(page, { understood, questions, parameters }, correct)}
      </div>
    `,
  );

function view() {
  const submit = html`<button type="button" class="button is-primary" id="start" @click=${start}>
    ${icon('play')} ${preview && page.text.count('preview.import', preview.rows)}
  </button>`;
  return html`${filePanel()} ${run.isActive() ? run.view() : preview ? previewPanel(page, preview, submit) : nothing}`;
}

page.drawings.add(() => draw(byId('main'), view()));
page.draw();

// Accept drops anywhere in the window. Otherwise, the browser would navigate to a file that misses the drop zone.
for (const kind of /** @type {const} */ (['dragover', 'dragleave', 'drop']))
  window.addEventListener(kind, (event) => {
    event.preventDefault();
    document.body.classList.toggle('is-over', kind === 'dragover');
    if (kind === 'drop') choose(event.dataTransfer?.files[0]);
  });
window.addEventListener('beforeunload', (event) => run.isBusy() && event.preventDefault());

// The system name is only a label, so ignore a failed request.
const state = await ask('/v0/process', {}, AbortSignal.timeout(10_000)).catch(() => undefined);
({ system = '' } = /** @type {{ system?: string }} */ (state ?? {}));
page.draw();
