import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import {
  ApiError,
  compileValidator,
  errorAnswers,
  invalidRequest,
  refuseCompressed,
} from '../../../apis/http/errors.ts';
import type { HttpServer } from '../../../apis/http/http-server.ts';
import type { SourceServices } from '../../../apis/source/source.ts';
import { charsetOf, encodingNamed } from '../../../messages/charsets.ts';
import { withoutUndefined } from '../../../runtime/options.ts';
import { describeUnderstood, DryRun, ImportProgress, ImportResult, ImportState, RefusedFile } from './answers.ts';
import { UnreadableFileError } from './file.ts';
import type { ImportRequest, Imports } from './import.ts';
import { LISTED_REJECTIONS } from './store.ts';
import type { Understood, FormatHints } from './understand.ts';

const description = `
The body is the file itself: CSV, TSV, JSON, NDJSON or an Excel workbook (.xlsx). It can have any size, unless \`UPLOAD_SPACE\` is set.

    curl -X POST --data-binary @orders.csv -H 'content-type: text/csv' \\
      'http://127.0.0.1:8001/v0/orders/import?product=Description&price=UnitPrice'

* **The whole file is read before anything is stored.** Delimiter, header line, decimal mark and date order are found
  automatically, and the answer names them in \`understood\`. If two readings are possible, or hardly any row can be read, nothing is
  imported, and the answer says which query parameter to add. With \`dry_run=true\` nothing is stored in any case.
* Rows are committed 5,000 at a time, and **committed rows stay**. Once the file has arrived, the import no longer needs its client.
* Rows that the destination would refuse are rejected with their line and reason, and so are totals; the others are imported. The first
  ${LISTED_REJECTIONS} rejected rows are listed.
* To send a file again safely, add a header \`Idempotency-Key\`: the import continues where it was interrupted, or gives the same answer again.
  Or name the columns that identify a row with \`key\`: rows that were imported before are not inserted again.
* Text is UTF-8, unless a byte order mark, \`encoding\` or the \`charset\` of the content type says otherwise.
* Times without a zone are UTC.`;

const columnName = (text: string) => Type.Optional(Type.String({ minLength: 1, maxLength: 200, description: text }));

const Query = Type.Object(
  {
    product: columnName('Column with the product. Without it: `product`, or its usual name in another language.'),
    price: columnName('Column with the price. Without it: `price`, or its usual name in another language.'),
    security_check: columnName('Column with the security check, true or false. Without it, every row passes.'),
    created_at: columnName('Column with the date and time of the order. Without it: the time of the import.'),
    key: columnName('Columns that identify a row, separated by commas, such as `order_no`.'),
    key_of: Type.Optional(
      Type.Enum(['row', 'order'], {
        description:
          'row, the default: `key` is unique for each row. order: rows with the same `key` are lines of one order, and all are imported.',
      }),
    ),
    delimiter: Type.Optional(Type.Enum([',', ';', '|', 'tab'], { description: 'What separates columns.' })),
    quotes: Type.Optional(
      Type.Enum(['double', 'none'], {
        description: 'double: quotes surround values. none: they are part of the text.',
      }),
    ),
    encoding: Type.Optional(
      Type.String({ maxLength: 40, description: 'Such as `utf-8`, `windows-1252` or `shift_jis`.' }),
    ),
    header: Type.Optional(
      Type.String({
        pattern: '^([1-9][0-9]{0,3}|none)$',
        description: 'Line of the column names, or `none`. Columns can also be named by position: `#1`.',
      }),
    ),
    decimal: Type.Optional(Type.Enum(['point', 'comma'], { description: 'How to read a price such as `1.234`.' })),
    dates: Type.Optional(Type.Enum(['dmy', 'mdy'], { description: 'How to read a date such as `01/02/2024`.' })),
    total_rows: Type.Optional(
      Type.Enum(['reject', 'import'], { description: 'What to do with totals. Without it: `reject`.' }),
    ),
    dry_run: Type.Optional(Type.Boolean({ description: 'Show what would be imported, and store nothing.' })),
    wait: Type.Optional(
      Type.Boolean({
        description:
          'false: answer 202 once the file is understood. GET /v0/orders/import/{import_id} shows the progress.',
      }),
    ),
  },
  { additionalProperties: false },
);

const file = (example: string) => ({ schema: Type.String({ format: 'binary', examples: [example] }) });

const schema = {
  tags: ['orders'],
  summary: 'Import a file of orders',
  description,
  querystring: Query,
  headers: Type.Object({
    'idempotency-key': Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: 255,
        description: 'A new text for each import, and the same one to send it again.',
      }),
    ),
  }),
  body: {
    content: {
      'text/csv': file('product,price\nTea,2.55\n'),
      'text/tab-separated-values': file('product\tprice\nTea\t2.55\n'),
      'application/x-ndjson': file('{"product":"Tea","price":"2.55"}\n'),
      'application/json': file('[{"product":"Tea","price":"2.55"}]'),
      'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet': {
        schema: Type.String({ format: 'binary' }),
      },
    },
  },
  response: {
    200: DryRun,
    201: ImportResult,
    202: Type.Object(ImportProgress.properties, { description: 'With wait=false: the import has started.' }),
    400: RefusedFile,
    ...errorAnswers({
      408: 'The upload paused for too long.',
      409: 'The Idempotency-Key belongs to another file, or to other parameters.',
      413: 'The file is larger than UPLOAD_SPACE.',
      415: 'The content type is not that of a table, or the body is compressed.',
      503: 'There is no space for the file, the database became unavailable, or the process is stopping. The message says up to which line rows are in.',
    }),
  },
};

/** Registers `POST /v0/orders/import`, which imports a file of orders. */
export function registerImportOrders(
  app: HttpServer,
  { imports, database }: Pick<SourceServices, 'database'> & { imports: Imports },
): void {
  app.register((plugin, _options, done) => {
    const scope = plugin.withTypeProvider<TypeBoxTypeProvider>();
    // Stream the raw body regardless of content type.
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser('*', (_request, payload, parsed) => parsed(null, payload));
    const options = {
      config: { bodyPause: 10 * 60_000 }, // for slow uploads
      // Skip body validation. The body schema is only for documentation.
      validatorCompiler: (part: Parameters<typeof compileValidator>[0]) =>
        part.httpPart === 'body' ? () => true : compileValidator(part),
      schema,
    };
    scope.post('/v0/orders/import', options, async (request, reply) => {
      const { query } = request;
      const size = request.headers['content-length'];
      let sofar: Understood | undefined;
      const asked: ImportRequest = {
        // Keep the connection open if we stop reading early, because we still need to send the response.
        source: request.raw.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>,
        hints: hintsOf(query, announcedBy(request)),
        importTotals: query.total_rows === 'import',
        bytesTotal: size === undefined ? null : Number(size),
        idempotencyKey: request.headers['idempotency-key'],
        describe: (understood) => (sofar = understood),
      };
      database.requirePrepared();
      try {
        if (query.dry_run) return await reply.code(200).send(await imports.dryRun(asked));
        const { importId, isReplayed, done } = await imports.start(asked);
        if (isReplayed) reply.header('idempotency-replayed', 'true');
        if (query.wait === false) {
          const progress = await imports.find(importId);
          if (progress) return await reply.code(202).send(progress);
        }
        return await reply.code(201).send(await done);
      } catch (error) {
        if (!(error instanceof UnreadableFileError)) throw error;
        const message = `${error.message.charAt(0).toUpperCase()}${error.message.slice(1)}.`;
        const { code, questions, notes } = error;
        const understood = sofar ? describeUnderstood(sofar) : null;
        return reply
          .code(400)
          .send({ statusCode: 400, code, error: 'Bad Request', message, questions, notes, understood });
      }
    });
    done();
  });

  const progressSchema = {
    tags: ['orders'],
    summary: 'Show the progress and the result of an import',
    params: Type.Object({ import_id: Type.String({ format: 'uuid' }) }),
    response: { 200: ImportState, ...errorAnswers({ 404: 'There is no such import, or it is too old.' }) },
  };
  app.get('/v0/orders/import/:import_id', { schema: progressSchema }, async (request) => {
    database.requirePrepared();
    const found = await imports.find(request.params.import_id);
    if (found) return found;
    throw new ApiError(404, 'NOT_FOUND', `There is no import ${request.params.import_id}, or it is too old.`);
  });
}

function hintsOf(query: Static<typeof Query>, announced: FormatHints['announced']): FormatHints {
  const { delimiter, quotes, header, decimal, dates, product, price, security_check, created_at, key } = query;
  const encoding = query.encoding === undefined ? undefined : encodingNamed(query.encoding);
  if (query.encoding !== undefined && encoding === undefined)
    throw invalidRequest(
      `Query parameter "encoding" is unknown: ${query.encoding}. Use for example utf-8 or windows-1252.`,
    );
  const hints = {
    encoding,
    decimal,
    dates,
    announced,
    keyOf: query.key_of,
    delimiter: delimiter === 'tab' ? '\t' : delimiter,
    quotes: quotes === undefined ? undefined : quotes === 'double',
    header: header === undefined ? undefined : header === 'none' ? ('none' as const) : Number(header),
  };
  return { ...withoutUndefined(hints), columns: withoutUndefined({ product, price, security_check, created_at, key }) };
}

/** Accepted content types, including the generic ones that `curl --data-binary` and other clients send when they do not know the file type. */
const TABLES =
  /^(?:|text\/.*|application\/(?:csv|json|(?:x-)?ndjson|jsonl(?:ines)?|x-jsonlines|octet-stream|x-www-form-urlencoded|binary|vnd\.ms-excel.*|vnd\.openxmlformats.*|zip|gzip|x-gzip|pdf|xml))$/;

/** Reads the file's encoding and format from the headers. Throws an `ApiError` (415) if the content type is unsupported. */
function announcedBy({ headers }: FastifyRequest): FormatHints['announced'] {
  const [given = ''] = (headers['content-type'] ?? '').toLowerCase().split(';');
  const type = given.trim();
  const refuse = (message: string) => new ApiError(415, 'UNSUPPORTED_MEDIA_TYPE', message);
  if (type.startsWith('multipart/'))
    throw refuse('The body is a form. Send the file itself as the body: curl --data-binary @orders.csv (not -F).');
  if (!TABLES.test(type)) {
    throw refuse(
      `Content type ${type.slice(0, 100)} is not that of a table. Send CSV, TSV, JSON, NDJSON or XLSX, for example as text/csv.`,
    );
  }
  refuseCompressed(headers);
  const charset = charsetOf(headers['content-type']);
  return {
    ...(charset !== undefined && { charset }),
    ...(type === 'text/tab-separated-values' && { format: 'tsv' as const }),
    ...(/ndjson|jsonl/.test(type) && { format: 'ndjson' as const }),
  };
}
