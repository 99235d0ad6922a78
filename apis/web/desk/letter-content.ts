// Shows the message inside another program's letter: its body and its links, and a short form for lists.
import Type, { type Static } from 'typebox';
import { type DeadLetterRow, MAX_SHOWN_BYTES } from '../../../db/destination/dead-letters/dead-letters.ts';
import type { Pool } from '../../../db/pool.ts';
import { type LetterBody, MAX_UNPACKED_BYTES } from '../../../messages/fields/body.ts';
import { hasTooManyValues, MAX_VALUES } from '../../../messages/fields/fields.ts';
import { linksOf } from '../../../desk/fields/links.ts';
import { type Showing, showingOf } from '../../../desk/fields/mask.ts';
import { viewOfLetter } from '../../../desk/fields/view.ts';
import type { StoredLetter } from '../../../desk/letter.ts';
import { readLetters } from '../../../desk/store/letters.ts';
import { jsonTextOf, type View } from '../../../messages/fields/view.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { createPacer } from '../../../runtime/pacer.ts';
import { shownBytes } from '../messages/content.ts';
import { named, nullable } from '../schemas.ts';

const Format = Type.Enum(['json', 'text', 'binary', 'too_large', 'too_deep', 'hidden'], {
  description:
    'json: also NDJSON and forms. binary: also a text that is not in its declared character set. ' +
    `too_large: it unpacks to more than ${MAX_UNPACKED_BYTES / 2 ** 20} MiB. too_deep: JSON with too many levels, which counts as text without fields. ` +
    'hidden: a text whose kind hides fields.',
});

const LetterContent = named('LetterContent', {
  format: Format,
  text: nullable(
    Type.String(),
    'The unpacked and decoded body, without hidden values. Null if the format has no text.',
  ),
  cut: Type.Boolean({ description: 'True if `text` has only the first mebibyte.' }),
  bytes: Type.Integer({ description: 'Its size as it arrived.' }),
  content_type: nullable(Type.String(), 'Null if the message has none.'),
  compression: Type.Optional(Type.Enum(['gzip', 'deflate', 'br'])),
  too_many_values: Type.Optional(
    Type.Boolean({
      description: `True if it has more than ${MAX_VALUES.toLocaleString('en-US')} values, and therefore no fields.`,
    }),
  ),
  decode_error: Type.Optional(Type.String({ description: "Set if the kind's `decode` has failed." })),
  downloadable: Type.Boolean({ description: 'False if `/original` refuses it, because its kind hides fields.' }),
});
export type LetterContent = Static<typeof LetterContent>;

export const ContentFields = Type.Partial(
  Type.Object({
    content: LetterContent,
    links: Type.Array(Type.Object({ name: Type.String(), url: Type.String() }), {
      description: "The `links` of the letter's kind for which it has all values.",
    }),
  }),
);

const textIn = (body: LetterBody): string | undefined =>
  body.format === 'json' ? jsonTextOf(body.json) : 'text' in body ? body.text : undefined;
const stringIn = ({ properties }: View, name: string) =>
  typeof properties[name] === 'string' && properties[name] !== '' ? properties[name] : null;

export function shownContent(
  kind: Showing,
  letter: StoredLetter,
  death: Parameters<typeof linksOf>[3],
): Static<typeof ContentFields> {
  const view = viewOfLetter(kind, letter);
  const { body } = view;
  const whole = textIn(body);
  const { text = null, cut = false } = whole === undefined ? {} : shownBytes(Buffer.from(whole), MAX_SHOWN_BYTES);
  return {
    content: {
      ...{ format: body.format, text, cut, bytes: body.bytes, downloadable: !kind.hide },
      content_type: stringIn(view, 'content_type'),
      ...(body.compression && { compression: body.compression }),
      ...(body.format === 'json' && hasTooManyValues(body.json.data) && { too_many_values: true }),
      ...(body.decodeError !== undefined && { decode_error: body.decodeError }),
    },
    links: linksOf(kind.sendsBack?.links ?? {}, letter, view, death),
  };
}

/** In characters. */
const BODY_START = 200;
/** A list leaves out the previews of letters beyond these sizes, in stored bytes. */
const PREVIEWED = { each: 1024 * 1024, all: 16 * 1024 * 1024 };

export const Preview = Type.Object(
  {
    key: nullable(Type.String(), 'Its original routing key. Null if that is empty.'),
    format: Format,
    body: nullable(Type.String(), `The first ${BODY_START} characters, on one line. Null if the format has no text.`),
  },
  { description: "The beginning of another program's message. It requires a login, and is missing for large ones." },
);
export type Preview = Static<typeof Preview>;

/** Resolves with the previews by message ID. */
export async function readPreviews(
  pool: Pool,
  kinds: Kinds,
  rows: readonly DeadLetterRow[],
): Promise<Map<string, Preview>> {
  const kindsById = new Map(rows.flatMap(({ messageId, kind, queue }) => (queue ? [[messageId, kind]] : [])));
  const previews = new Map<string, Preview>();
  const pace = createPacer();
  let bytes = 0;
  for await (const batch of readLetters(pool, [...kindsById.keys()], PREVIEWED.each)) {
    for (const letter of batch) {
      await pace();
      const kind = showingOf(kinds, kindsById.get(letter.messageId) ?? '');
      previews.set(letter.messageId, previewOf(viewOfLetter(kind, letter)));
      bytes += letter.body.length + letter.rawProperties.length;
    }
    if (bytes >= PREVIEWED.all) break;
  }
  return previews;
}

function previewOf(view: View): Preview {
  const start = textIn(view.body)
    ?.slice(0, 10 * BODY_START)
    .trim()
    .replace(/\s+/g, ' ');
  return {
    key: stringIn(view, 'key'),
    format: view.body.format,
    body: start?.slice(0, BODY_START).toWellFormed() ?? null,
  };
}
