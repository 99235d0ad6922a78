import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import compress from '@fastify/compress';
import files from '@fastify/static';
import type { FastifyInstance, FastifyReply } from 'fastify';
import { ADD_SLASH, IMPORT_MAP, type Pages } from './markup.ts';

/** The folder with the pages' scripts and styles. They are served unchanged, without a build step. */
export const PAGE_FOLDER = fileURLToPath(new URL('browser', import.meta.url));

/** The folder of the lit-html package, served at `/lit-html/` as the import map says. */
export const LIT_HTML_FOLDER = dirname(dirname(createRequire(import.meta.url).resolve('lit-html')));

const hashOf = (text: string) => createHash('sha256').update(text).digest('base64');

/** Allows no other host and no inline code except these two scripts. `connect-src` covers the API and the feed. */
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

/** The policy only applies to documents. Repeated for every script and style, it would be a tenth of what a page transfers. */
function setHeaders(reply: FastifyReply, path: string): void {
  if (/\.(js|css)$/.test(path)) reply.raw.removeHeader('content-security-policy');
}

/** Serves these pages with their scripts and styles, and compresses the responses of `app` if the client accepts that. */
export async function registerPages(app: FastifyInstance, { html, folders }: Pages): Promise<void> {
  await app.register(compress, { threshold: 1_024, encodings: ['br', 'gzip'], globalDecompression: false });
  // File names have no version, so browsers have to revalidate.
  await app.register(files, { root: PAGE_FOLDER, maxAge: 0, setHeaders });
  for (const [prefix, root] of Object.entries({ '/lit-html/': LIT_HTML_FOLDER, ...folders }))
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
