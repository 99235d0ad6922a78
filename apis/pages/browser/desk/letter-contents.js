import { html, nothing } from 'lit-html';
import { button } from '../view/html.js';
import { saveFile } from '../view/request.js';
import { codeBlock, factList, stackOf } from '../view/timeline.js';
import { kindOfBody, readable } from './message-text.js';

/** @import { Desk, LetterDetails } from './components.js' */
/** @typedef {NonNullable<LetterDetails['body']>} Body */

/** A body is truncated to this many characters, because browsers take seconds to lay out a megabyte. */
const LONGEST = 100_000;

/** Caches formatted bodies, since the dialog renders far more often than it loads. @type {WeakMap<Body, ReturnType<typeof format>>} */
const formatted = new WeakMap();

/** @param {Body} body @returns {{ kind: ReturnType<typeof kindOfBody> | undefined, shown: string, isCut: boolean }} */
function format(body) {
  // There is no way to tell whether a truncated body is JSON.
  const kind = body.cut && body.encoding === 'utf8' ? undefined : kindOfBody(body);
  const whole = kind === 'json' ? readable(body.text) : body.text;
  return { kind, shown: whole.slice(0, LONGEST), isCut: body.cut || whole.length > LONGEST };
}

/** Renders the stack trace, body and headers. The body may have been purged after a success. @param {Desk} page @param {LetterDetails} letter */
export function contents(page, { message_id: id, body, headers, type, received, error_stack: stack }) {
  const { text, count } = page.text;

  /** @param {'body' | 'original' | 'headers' | 'properties'} name @param {string} note @param {unknown} content */
  const part = (name, note, content) => html`
    <details class="fold box" id="letter-${name}">
      <summary>
        <span class="firm">${text(`letter.${name}`)}</span>
        <span class="note">${note}</span>
      </summary>
      ${content}
    </details>
  `;

  /** @param {'body' | 'original'} name @param {Body | null | undefined} of */
  function bytesPart(name, of) {
    if (!of) return nothing;
    const { kind, shown, isCut } = formatted.get(of) ?? format(of);
    formatted.set(of, { kind, shown, isCut });
    const notes = [
      kind && text(`letter.body.${kind}`),
      count('letter.bytes', of.bytes),
      isCut && text('letter.body.cut'),
    ];
    const save = () => page.withLogin(() => saveFile(`/v0/dead-letters/${id}/${name}`, `${id}.${name}`));
    const download = () => void page.attempt('download', save, (why) => text('letter.download.failed', { why }));
    const downloadButton = html`<p>${button(text('letter.download'), download, 'button is-small')}</p>`;
    return part(name, notes.filter(Boolean).join(' · '), [codeBlock(text(`letter.${name}`), shown), downloadButton]);
  }

  /** @param {'headers' | 'properties'} name @param {Record<string, unknown>} fields */
  function fieldsPart(name, fields) {
    const all = Object.entries(fields);
    if (all.length === 0) return nothing;
    const list = factList(
      all.map(([field, value]) => {
        const said = typeof value === 'string' ? value : JSON.stringify(value);
        return [field, html`<code><bdi>${said}</bdi></code>`];
      }),
    );
    return part(name, page.formats.number(all.length), list);
  }

  return [
    stackOf(page.text, stack),
    bytesPart('original', received?.original),
    bytesPart('body', body),
    fieldsPart('headers', received?.headers ?? { type, ...headers }),
    fieldsPart('properties', received?.properties ?? {}),
  ];
}
