import { isUtf8 } from 'node:buffer';
import Type, { type Static } from 'typebox';
import { MAX_SHOWN_BYTES, readDeadLetters } from '../../../db/destination/dead-letters/dead-letters.ts';
import { readLetterBodies } from '../../../db/destination/dead-letters/bodies.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { withoutHidden } from '../messages/content.ts';
import { onDestination, readCursor, writeCursor } from '../requests.ts';
import { After, named, Next, nullable, shown, strict, Uuid } from '../schemas.ts';
import { filterFields, Hint, selectLetters, Unread } from './filter.ts';
import { readSmallDocuments } from '../desk/letter-document.ts';
import { shownFacts } from '../desk/letter-facts.ts';
import { Letter, type LetterServices } from './letter.ts';
import { readerFor } from './reader.ts';

/** Page limits: the maximum number of dead letters and their maximum total body size. */
const PAGE = { letters: 1_000, bytes: 4 * 1024 * 1024 };

const ExportedLetter = named('ExportedLetter', {
  ...Letter.properties,
  error_stack: nullable(Type.String(), 'The stack of the last error.'),
  body_bytes: nullable(Type.Integer(), 'The size of the stored body. Null if it was deleted.'),
  body: nullable(
    Type.Object({ encoding: Type.Enum(['utf8', 'base64']), text: Type.String() }),
    'The complete body. Null if it was deleted, or is larger than 1 MiB: GET /v0/dead-letters/{message_id}/body returns it then.',
  ),
});
export type ExportedLetter = Static<typeof ExportedLetter>;
const ExportPage = named('ExportPage', {
  dead_letters: Type.Array(ExportedLetter),
  unread: Unread,
  hint: Hint,
  next: Next,
});
export type ExportPage = Static<typeof ExportPage>;

const schema = {
  tags: ['desk'],
  summary: 'List dead letters with their bodies, newest first',
  description: `A page has up to ${PAGE.letters} letters, and fewer if their bodies are large.`,
  querystring: strict('ExportQuery', {
    ...filterFields,
    message_id: Type.Optional(Uuid('Only this message.')),
    after: After,
  }),
  response: { 200: ExportPage },
};

/** `GET /v0/dead-letters/export`. Always requires a login, because the export may include payloads from other programs. */
export function registerExport(app: HttpServer, services: LetterServices): void {
  const { kinds, pool, guard } = services;
  const options = { onRequest: guard.requireRole('viewer'), config: FOR_TEAMS, schema };
  app.get('/v0/dead-letters/export', options, async (request, reply) => {
    const { message_id: id, after, ...asked } = request.query;
    const place = readCursor(after, ['number', 'id'], (died, messageId) => ({ died, messageId }));
    const range = { order: 'newest', limit: PAGE.letters, after: place } as const;
    const reader = await readerFor(asked, services, request, reply);
    const { selection, notes } = await selectLetters(asked, reader, { ...range, only: id });
    if (selection === undefined) return { dead_letters: [], next: null };
    const found = await onDestination(() => readDeadLetters(pool, selection, range));
    const ids = found.map(({ messageId }) => messageId);
    const read = await onDestination(() => readLetterBodies(pool, ids, { each: MAX_SHOWN_BYTES, all: PAGE.bytes }));
    const foreign = found.slice(0, read.length).filter(({ queue }) => queue !== undefined);
    const { documents, stoppedAt } = await onDestination(() => readSmallDocuments(pool, kinds, foreign, PAGE.bytes));
    const bodies = stoppedAt === undefined ? read : read.slice(0, ids.indexOf(stoppedAt));
    const letters = bodies.flatMap(({ body, ...stored }, index): ExportedLetter[] => {
      const letter = found[index];
      if (!letter) return [];
      const bytes = body ? withoutHidden(kinds, letter, body) : documents.get(letter.messageId);
      const content = bytes ? encoded(bytes) : null;
      return [{ ...shown({ ...letter, ...stored }), ...shownFacts(letter.facts), body: content }];
    });
    // Concurrent redrives can shorten a page, so only an empty page marks the end.
    const last = id === undefined ? found[bodies.length - 1] : undefined;
    // The next page begins after the last exported letter, so it may meet the unread ones after that again.
    const { notes: passed } =
      last && notes.unread && bodies.length < PAGE.letters
        ? await selectLetters(asked, reader, { ...range, limit: bodies.length })
        : { notes };
    return { dead_letters: letters, ...passed, next: last ? writeCursor(last.died, last.messageId) : null };
  });
}

function encoded(body: Buffer): ExportedLetter['body'] {
  const encoding = isUtf8(body) ? 'utf8' : 'base64';
  return { encoding, text: body.toString(encoding) };
}
