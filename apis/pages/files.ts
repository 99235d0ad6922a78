import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import compress from '@fastify/compress';
import files from '@fastify/static';
import type { FastifyInstance, FastifyReply } from 'fastify';
import { IS_LIGHT } from '../../runtime/edition.ts';
import { PACKAGE_URL } from '../../runtime/package-files.ts';
import { ADD_SLASH, IMPORT_MAP, type Pages } from './markup.ts';

/** The folder with the pages' scripts and styles. They are served unchanged, without a build step. */
export const PAGE_FOLDER = fileURLToPath(new URL('browser', import.meta.url));

const copyOf = (library: string) => fileURLToPath(new URL(`libraries/${library}`, PACKAGE_URL));
const folderOf = (module: string) => dirname(createRequire(import.meta.url).resolve(module));

/** The folders of the libraries that browsers load, by their paths in the import map. */
export const LIBRARY_FOLDERS = {
  '/lit-html/': IS_LIGHT ? copyOf('lit-html') : dirname(folderOf('lit-html')),
  '/diff/': join(IS_LIGHT ? copyOf('diff') : folderOf('diff/package.json'), 'libesm'),
};

const hashOf = (text: string) => createHash('sha256').update(text).digest('base64');

/** The CSP blocks other origins and all inline code except two hashed scripts. `connect-src` covers the API and the feed. */
export const PAGE_POLICY: Record<string, string[]> = {
  'default-src': ["'none'"],
  'script-src': ["'self'", ...[ADD_SLASH, IMPORT_MAP].map((script) => `'sha256-${hashOf(script)}'`)],
  'style-src': ["'self'"],
  'img-src': ["'self'", 'data:'],
  'font-src': ["'self'"],
  'connect-src': ["'self'"],
  'manifest-src': ["'self'"],
  'base-uri': ["'none'"],
  'form-action': ["'none'"],
  'frame-ancestors': ["'none'"],
};

/** Strips the CSP header from scripts and styles, where it has no effect but would make up a tenth of the bytes transferred. */
function setHeaders(reply: FastifyReply, path: string): void {
  if (/\.(js|css)$/.test(path)) reply.raw.removeHeader('content-security-policy');
}

/** Serves the pages and their assets, and enables response compression for `app`. */
export async function registerPages(app: FastifyInstance, { html, folders }: Pages): Promise<void> {
  await app.register(compress, { threshold: 1_024, encodings: ['br', 'gzip'], globalDecompression: false });
  // File names are not versioned, so browsers must revalidate.
  await app.register(files, { root: PAGE_FOLDER, maxAge: 0, setHeaders });
  for (const [prefix, root] of Object.entries({ ...LIBRARY_FOLDERS, ...folders }))
    await app.register(files, { root, prefix, maxAge: 0, setHeaders, decorateReply: false });
  for (const [path, markup] of Object.entries(html)) {
    const etag = `W/"${hashOf(markup)}"`;
    app.get(path, { schema: { hide: true } }, (request, reply) => {
      const [, name, query = ''] = /^\/([^/?]+)\/(\?.*)?$/.exec(request.url) ?? [];
      // A trailing slash would break the relative URLs of the page.
      if (name !== undefined) return reply.redirect(`../${name}${query}`);
      void reply.headers({ etag, 'cache-control': 'public, max-age=0' }).type('text/html; charset=utf-8');
      return request.headers['if-none-match'] === etag ? reply.code(304).send() : reply.send(markup);
    });
  }
}
