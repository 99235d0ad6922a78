// Takes the lines of a changed export, in as many requests as they need.
import { randomUUID } from 'node:crypto';
import Type, { type Static } from 'typebox';
import { deleteOldUploads } from '../../../db/destination/dead-letters/corrections.ts';
import type { ExportedLine } from '../../../desk/edit/bulk-upload.ts';
import { identifyLine, MAX_UPLOAD } from '../../../desk/edit/bulk-line.ts';
import { invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { onDestination } from '../requests.ts';
import { named, strict, Uuid } from '../schemas.ts';
import type { Services } from '../services.ts';

const UploadCommand = strict('UploadCommand', {
  upload: Type.Optional(Uuid('The `upload` of an earlier response, to which these lines are added.')),
  lines: Type.Array(Type.String(), {
    minItems: 1,
    maxItems: MAX_UPLOAD.lines,
    description:
      'Lines that the command `dead-letters export` has printed, with changes in `body.data`, `body.received.headers` or `body.received.bytes`. They are strings, so that their numbers keep all digits.',
  }),
});

export const Upload = named('Upload', {
  upload: Type.String({ description: 'Pass this to POST /v0/dead-letters/edit. It lasts for a day.' }),
  changed: Type.Integer({ description: 'How many of these lines differ from their letter.' }),
  unchanged: Type.Integer(),
  unknown: Type.Integer({ description: 'How many name no letter of another program that the caller may edit.' }),
});
export type Upload = Static<typeof Upload>;

const schema = {
  tags: ['desk'],
  summary: 'Upload the lines of a changed export for an edit. It changes no letter',
  body: UploadCommand,
  response: { 200: Upload },
};

function readLine(text: string, n: number): ExportedLine {
  const read = identifyLine(text);
  if ('fault' in read) throw invalidRequest(`Line ${n + 1} ${read.fault}.`);
  return { ...read, text: text.trim() };
}

/** `POST /v0/dead-letters/uploads`. */
export function registerUploads(
  app: HttpServer,
  { kinds, deskPool: pool, guard }: Pick<Services, 'kinds' | 'deskPool' | 'guard'>,
): void {
  // Escaping can double the size of a line.
  const bodyLimit = 2 * MAX_UPLOAD.lineBytes + 1_024;
  const options = { onRequest: guard.requireRole('operator'), config: FOR_TEAMS, bodyLimit, schema };
  app.post('/v0/dead-letters/uploads', options, async (request): Promise<Upload> => {
    const lines = request.body.lines.map(readLine);
    const upload = request.body.upload?.toLowerCase() ?? randomUUID();
    const { scope } = await guard.accessOf(request, 'operator');
    const { uploadLines } = await import('../../../desk/edit/bulk-upload.ts');
    return onDestination(async () => {
      if (request.body.upload === undefined) await deleteOldUploads(pool);
      return { upload, ...(await uploadLines({ pool, kinds, scope }, upload, lines)) };
    });
  });
}
