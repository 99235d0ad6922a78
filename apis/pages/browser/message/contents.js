import { html, nothing } from 'lit-html';
import { guard } from 'lit-html/directives/guard.js';
import { button, foreignText } from '../view/html.js';
import { saveFile } from '../view/request.js';
import { codeBlock, factList } from './timeline.js';
import { kindOfBody, readable } from '../dead-letters/message-text.js';

/** @import { Desk, Details, LetterDetails } from '../dead-letters/components.js' */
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

/** @param {Desk} page @param {string} id @param {'body' | 'original'} name */
function downloadButton(page, id, name) {
  const { text } = page.text;
  const save = () => page.withLogin(() => saveFile(`/v0/dead-letters/${id}/${name}`, `${id}.${name}`));
  const download = () => void page.attempt('download', save, (why) => text('letter.download.failed', { why }));
  return html`<p>${button(text('letter.download'), download, 'button is-small')}</p>`;
}

/** Renders the body of another program's message. @param {Desk} page @param {string} id @param {NonNullable<LetterDetails['content']>} content */
function foreignBody(page, id, { format, text: whole, cut, bytes, ...content }) {
  const { text, count } = page.text;
  const notes = [
    ...[text(`format.${format}`), content.content_type, content.compression, count('letter.bytes', bytes)],
    content.too_many_values && text('content.too-many'),
    (cut || (whole?.length ?? 0) > LONGEST) && text('letter.body.cut'),
  ];
  const code = () =>
    codeBlock(text('letter.body'), (format === 'json' ? readable(whole ?? '') : (whole ?? '')).slice(0, LONGEST));
  return html`<div class="stack" id="message-data">
    <h3>${text('letter.body')}</h3>
    <p class="note">${foreignText(notes.filter(Boolean).join(' · '))}</p>
    ${content.decode_error && html`<p class="well small" data-tone="warn">${foreignText(content.decode_error)}</p>`}
    ${whole ? guard([whole], code) : nothing} ${content.downloadable ? downloadButton(page, id, 'original') : nothing}
  </div>`;
}

/** Renders the body and headers of a dead letter. The body may have been purged after a success. @param {Desk} page @param {LetterDetails} letter */
export function contents(page, { message_id: id, body, content, headers, type, received }) {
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
    return part(name, notes.filter(Boolean).join(' · '), [
      codeBlock(text(`letter.${name}`), shown),
      downloadButton(page, id, name),
    ]);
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
    // The top of the dialog already shows the message of another program.
    content ? nothing : [bytesPart('original', received?.original), bytesPart('body', body)],
    fieldsPart('headers', received?.headers ?? { type, ...headers }),
    fieldsPart('properties', received?.properties ?? {}),
  ];
}

/** Renders what the handler got and returned, or explains why that is missing. @param {Desk} page @param {Details} message */
export function dataAndResult(page, message) {
  const { text, known } = page.text;
  if (message.state === 'deleted') return nothing;
  if (!page.session.isViewer())
    return html`<p class="well small">
      ${text('content.login')} ${button(text('login.submit'), () => page.askLogin(), 'link')}
    </p>`;
  if (message.letter?.content) return foreignBody(page, message.message_id, message.letter.content);

  /** @param {'data' | 'result'} name */
  function part(name) {
    const content = message[name];
    if (!content || (name === 'result' && (message.job?.state !== 'stored' || message.letter?.sends_back)))
      return nothing;
    const { text: json, cut, missing } = content;
    const title = text(`content.${name}`);
    /** @param {string} whole */
    const code = (whole) =>
      html`${codeBlock(title, whole.slice(0, LONGEST))}
        <p class="note">${cut || whole.length > LONGEST ? text('letter.body.cut') : ''}</p>`;
    const why = html`<p class="well note">
      ${known(`content.missing.${missing}`, text('content.empty'))}
      ${missing === 'not_kept' ? html`<code>keep: { ${name}: '7d' }</code>` : nothing}
    </p>`;
    return html`<div class="stack" id="message-${name}">
      <h3>${title}</h3>
      ${json === null ? why : guard([json], () => code(readable(json)))}
    </div>`;
  }
  return html`<div class="pair">${part('data')}${part('result')}</div>`;
}
