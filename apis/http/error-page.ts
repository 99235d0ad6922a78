import type { FastifyRequest } from 'fastify';

/** Whether the request is a browser navigation. Scripts and command-line clients do not ask for HTML. */
export const isForPerson = ({ method, headers }: Pick<FastifyRequest, 'method' | 'headers'>): boolean =>
  method === 'GET' && headers.accept?.includes('text/html') === true;

const STYLES = ['theme', 'components', 'controls', 'layout'];

export const escaped = (text: string): string =>
  text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`).toWellFormed();

/** Renders an HTML error page that is readable even if the stylesheets are missing. `root` is the server's root URL. */
export const errorPage = (title: string, message: string, root: string, startPage: string): string => `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8">
    <meta name="viewport" content="width=device-width">
    <meta name="color-scheme" content="light dark">
    <title>${escaped(title)}</title>
    ${STYLES.map((sheet) => `<link rel="stylesheet" href="${root}styles/${sheet}.css">`).join('')}
  </head>
  <body>
    <main class="stack">
      <h1>${escaped(title)}</h1>
      <p>${escaped(message)}</p>
      <p class="cluster">
        <a class="button is-primary" href="${root}${startPage.slice(1)}">Go to the start page</a>
        <a class="button" href="${root}docs">Read the API documentation</a>
      </p>
    </main>
  </body>
</html>
`;
