import { escaped } from '../http/error-page.ts';
import { balanceTexts } from './browser/text/balance-texts.js';
import { deskTexts } from './browser/text/desk-texts.js';
import { operationTexts } from './browser/text/operation-texts.js';
import { kindTexts } from './browser/text/kind-texts.js';
import { createText } from './browser/text/language.js';
import { liveTexts } from './browser/text/live-texts.js';
import { queueTexts } from './browser/text/queue-texts.js';
import type { Feature } from './browser/text/project.js';
import type { Texts } from './browser/text/texts.js';

/**
 * The static HTML shown before a page's scripts run. `data-text`, `data-label`, `data-placeholder` and `data-content` hold translation
 * keys. English strings are filled in here, and other languages are substituted in the browser.
 */
const html = String.raw;

/**
 * Tells the browser where to find the libraries and the core scripts. Plugin scripts import core scripts by their relative paths in the
 * repository, but are served from a URL that is two levels shallower. The last entry corrects those paths.
 */
export const IMPORT_MAP = JSON.stringify({
  imports: {
    'lit-html': './lit-html/lit-html.js',
    'lit-html/': './lit-html/',
    'diff/lib/': './diff/',
    '../../apis/pages/browser/': './',
  },
});

/** Adds the trailing slash that relative URLs need. A proxy may serve the home page at both `/ops` and `/ops/` without telling us. */
export const ADD_SLASH =
  "if (!location.pathname.endsWith('/')) location.replace(location.href.replace(/[?#]|$/, '/$&'));";

const STYLES = ['theme', 'components', 'controls', 'layout'].map((name) => `/styles/${name}.css`);

/** Maps each `data-*` translation attribute to the HTML attribute that it fills. */
const SHOWN_BY = { label: 'aria-label', placeholder: 'placeholder', content: 'content' };

export interface Pages {
  /** Maps URL paths to page markup. */
  html: Record<string, string>;
  /** Maps URL prefixes to plugin asset folders. */
  folders: Record<string, string>;
}

/** A plugin's additions to the pages. Plugin scripts hook in through `pluginTexts` and the `extension.js` in `browser/live` or `browser/dead-letters`. */
export interface PageAdditions extends Pages {
  /** Adds or overrides UI strings used in the markup. */
  texts: Texts;
  live: Pick<Parts, 'scripts' | 'links'> & {
    styles?: string[];
    /** Markup for an extra column before the message list. */
    column?: string;
    /** `listHead` is inserted into the message list's header, and `listEnd` below the list. */
    listHead?: string;
    listEnd?: string;
    /** `tools` is inserted into the page's header, and `end` after its main content. */
    tools?: string;
    end?: string;
  };
  /** Every page that shows messages runs these scripts. */
  desk: Pick<Parts, 'scripts'>;
}

interface Parts {
  /** Used as the `<body>` class and as the prefix for the title and description keys. */
  name: string;
  isHome?: boolean;
  /** Values passed to the page's script as `data-*` attributes on `<body>`. */
  data?: Record<string, string>;
  /** The features that the project does not have, and that the page must not mention. */
  lacks?: readonly Feature[];
  texts: Texts;
  /** The URLs of the stylesheets and scripts. The scripts run in this order. */
  styles: string[];
  scripts: string[];
  /** Navigation links. Maps each URL to its label's translation key. */
  links: Record<string, string>;
  tools: string;
  main: string;
  end?: string;
}

export function pageOf(parts: Parts) {
  const { name, isHome, data, lacks = [], texts, styles, scripts, links, tools, main, end = '' } = parts;
  const { known } = createText(texts, 'en', lacks);
  const english = (key: string) => known(key, key);
  const given = Object.entries({ ...data, ...(lacks.length > 0 && { lacks: lacks.join(' ') }) }).map(
    ([key, value]) => `data-${key}="${escaped(value)}"`,
  );
  const sheets = [...STYLES, ...styles].map((sheet) => html`<link rel="stylesheet" href="${sheet}" />`);
  const sections = Object.entries(links).map(([href, text]) => html`<a href="${href}" data-text="${text}"></a>`);
  const markup = html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <meta name="description" data-content="${name}.description" />
        <title data-text="${name}.title"></title>
        ${isHome ? `<script>${ADD_SLASH}</script>` : ''}
        <link rel="icon" href="/icon.svg" type="image/svg+xml" />
        ${sheets.join('')}
        <script src="/before-all.js"></script>
        ${`<script type="importmap">${IMPORT_MAP}</script>`}
        ${scripts.map((script) => html`<script type="module" src="${script}"></script>`).join('')}
      </head>
      <body class="${name}" ${given.join(' ')}>
        <a class="button is-primary skip" href="#main" data-text="skip"></a>
        <header class="top">
          <div class="top-inner line">
            <h1 class="brand line">${brandMark(28)}<span data-text="${name}.title"></span></h1>
            <nav class="sections line" data-label="nav.sections">${sections.join('')}</nav>
            <div class="line to-end">${tools} ${iconButton('theme-switch', 'theme.auto', 'auto')}</div>
          </div>
        </header>
        <div class="notices stack" id="notices" role="status"></div>
        <main class="column stack" id="main" tabindex="-1">${main}</main>
        ${end}
        <p class="unseen" id="announcer" aria-live="polite"></p>
        <noscript>
          <p class="notice box" data-tone="info">This page needs JavaScript. The API is at <a href="/docs">docs</a>.</p>
          <p class="notice box" data-tone="info" lang="pt-BR">
            Esta página precisa de JavaScript. A API está em <a href="/docs">docs</a>.
          </p>
        </noscript>
      </body>
    </html>`;
  // All pages are in one folder, so relative URLs work under any path.
  const relative = markup.replaceAll(/\b(href|src)="\//g, '$1="./');
  const named = relative.replaceAll(/data-text="([^"]+)"[^>]*>/g, (tag, key: string) => tag + english(key));
  return named.replaceAll(
    /data-(label|placeholder|content)="([^"]+)"/g,
    (whole, kind: keyof typeof SHOWN_BY, key: string) => `${whole} ${SHOWN_BY[kind]}="${english(key)}"`,
  );
}

export const icon = (name: string, className = '') =>
  html`<svg class="icon ${className}" aria-hidden="true"><use href="/icons.svg#${name}" /></svg>`;

const brandMark = (width: number) =>
  html`<svg width="${width}" viewBox="0 0 24 24" aria-hidden="true"><use href="/icons.svg#brand-mark" /></svg>`;

export const iconButton = (id: string, label: string, symbol: string, className = '') =>
  html`<button type="button" class="icon-button ${className}" id="${id}" data-label="${label}">
    ${icon(symbol)}
  </button>`;

export const bones = (className: string, n: number) => html`<li class="${className}"></li>`.repeat(n);

const CONNECTION = html`
  <p class="pill connection" id="connection" data-state="connecting">
    <span class="connection-dot" aria-hidden="true"></span>
    <span class="connection-text" data-text="connection.connecting"></span>
  </p>
`;
export const WHO = html`<div class="line" id="who"></div>`;

const tile = (name: string, tone: string, symbol: string) => html`
  <div class="surface stack tile" ${tone}>
    <dt class="line small">${icon(symbol, 'toned')}<span data-text="totals.${name}"></span></dt>
    <dd>
      <a class="tile-number" id="total-${name}" href="/kind${name === 'rate' ? '' : `?state=${name}`}"
        ><span class="bone"></span><span class="unseen" data-text="totals.${name}"></span
      ></a>
      <span class="note" id="total-${name}-note"></span>
    </dd>
  </div>
`;

const sampleCommand = (command: string) => html`
  <p data-text="empty.how"></p>
  <p class="command box line">
    <code id="sample">${escaped(command)}</code> ${iconButton('copy-command', 'empty.copy', 'copy')}
  </p>
`;

export const BLOCK = html`<p class="bone bone-block"></p>`;

const overview = (attribute: string) => html`
  <section id="overview" data-label="overview.title" ${attribute}>
    <h2 class="panel-head cluster" data-text="overview.title"></h2>
    ${BLOCK}
  </section>
`;

const textsOf = (additions: readonly PageAdditions[]): Texts =>
  additions.reduce<Texts>((all, { texts }) => ({ ...all, ...texts }), {
    ...deskTexts,
    ...balanceTexts,
    ...operationTexts,
    ...liveTexts,
    ...kindTexts,
    ...queueTexts,
  });

interface Project {
  additions: readonly PageAdditions[];
  lacks: readonly Feature[];
  /** Whether it has the dead letters of other programs. */
  hasQueues: boolean;
}

/** Without jobs, the ranking of queues is the first page. */
const homeLinks = ({ lacks, hasQueues }: Project): Parts['links'] =>
  lacks.includes('jobs')
    ? { '/': 'queues.title' }
    : { '/': 'nav.messages', ...(hasQueues && { '/queues': 'queues.title' }) };

function livePage(sample: string | undefined, { additions, lacks, hasQueues }: Project): string {
  const hasDiagram = !lacks.includes('broker');
  const added = (place: 'column' | 'listHead' | 'listEnd' | 'tools' | 'end') =>
    additions.map(({ live }) => live[place] ?? '').join('');
  const links = additions.flatMap(({ live }) => Object.entries(live.links));
  // If a plugin adds a column, that column is the main content, so the kinds table moves below it.
  const isWide = added('column') === '';
  return pageOf({
    name: 'live',
    isHome: true,
    lacks,
    ...(isWide && { data: { layout: 'wide' } }),
    texts: textsOf(additions),
    styles: [...additions.flatMap(({ live }) => live.styles ?? []), '/styles/live.css', '/styles/overview.css'],
    scripts: [...additions.flatMap(({ live, desk }) => [...live.scripts, ...desk.scripts]), '/main.js'],
    links: {
      ...Object.fromEntries(links.filter(([href]) => href.startsWith('#'))),
      '#messages': 'messages.title',
      '#flow': 'flow.title',
      ...Object.fromEntries(links.filter(([href]) => !href.startsWith('#'))),
      ...(hasQueues && { '/queues': 'queues.title' }),
      '/desk': 'nav.desk',
      '/docs': 'nav.api',
    },
    tools: CONNECTION + added('tools') + WHO,
    main: html`
      <div class="overview-head cluster">
        <div id="verdict"><p class="verdict bone"></p></div>
        ${isWide ? '<div class="search" id="find"></div>' : ''}
      </div>
      ${isWide ? overview('aria-busy="true"') : ''}

      <section id="totals" aria-labelledby="totals-title" aria-busy="true">
        <h2 class="unseen" id="totals-title" data-text="totals.title"></h2>
        <dl class="tiles">
          ${tile('stored', 'data-outcome="succeeded"', 'succeeded')}
          ${tile('waiting', 'data-outcome="retrying"', 'waiting')} ${tile('dead', 'data-outcome="dead"', 'dead')}
          ${tile('rate', 'data-tone="info"', 'play')}
        </dl>
      </section>

      <section class="empty stack" id="empty" aria-labelledby="empty-title" hidden>
        ${brandMark(48)}
        <h2 id="empty-title" data-text="empty.title"></h2>
        ${sample === undefined ? '' : sampleCommand(sample)}
        <p class="quiet" data-text="empty.then"></p>
      </section>

      <div class="columns" id="columns">
        ${added('column')}

        <section id="messages" aria-labelledby="messages-title" aria-busy="true">
          <div class="panel-head cluster">
            <h2 id="messages-title" data-text="messages.title"></h2>
            <div class="to-end" id="messages-kind"></div>
            ${iconButton('messages-pause', 'messages.pause', 'pause')} ${added('listHead')}
          </div>
          <p class="note" id="messages-note"></p>
          <ul class="list stream" id="message-stream">
            ${bones('bone', 6)}
          </ul>
          ${added('listEnd')}
        </section>
      </div>

      ${isWide ? '' : overview('hidden')}

      <section class="surface" id="flow" aria-labelledby="flow-title" aria-busy="${hasDiagram}">
        <div class="panel-head cluster">
          <h2 id="flow-title" data-text="flow.title"></h2>
          ${hasDiagram ? '<p class="note" id="flow-note" data-text="flow.note"></p>' : ''}
        </div>
        <div id="flow-picture"></div>
        <div class="charts">
          <figure id="outcome-chart"></figure>
          <figure id="needed-chart"></figure>
          <figure id="reasons-chart"></figure>
        </div>
      </section>
    `,
    end: added('end'),
  });
}

/** Placeholder for a part of the desk until its script runs. */
const panel = (id: string, content: string) => html`
  <section id="${id}" aria-busy="true">
    <h2 class="panel-head cluster" data-text="${id}.title"></h2>
    ${content}
  </section>
`;

const deskPage = ({ additions, lacks, hasQueues }: Project, home: Parts['links']) =>
  pageOf({
    name: 'desk',
    lacks,
    ...(hasQueues && { data: { queues: 'true' } }),
    texts: textsOf(additions),
    styles: ['/styles/desk.css', ...(hasQueues ? ['/styles/queue.css'] : [])],
    scripts: [...additions.flatMap(({ desk }) => desk.scripts), '/dead-letters/main.js'],
    links: {
      ...home,
      '/kind': 'nav.kinds',
      ...(!lacks.includes('sources') && { '#balance': 'balance.title' }),
      '#groups': 'groups.title',
      '#letters': 'letters.title',
      '#operations': 'operations.title',
      '/docs': 'nav.api',
    },
    tools: CONNECTION + WHO,
    main: html`
      ${lacks.includes('sources') ? '' : panel('balance', html`<div class="books">${'<p class="bone"></p>'.repeat(2)}</div>`)}
      <div class="columns">
        <div class="column stack">
          ${panel('groups', BLOCK)}
          <p class="bone"></p>
          ${panel('letters', BLOCK)}
        </div>
        <div class="column stack">${panel('operations', BLOCK)}</div>
      </div>
    `,
  });

const kindPage = ({ additions, lacks }: Project, home: Parts['links']) =>
  pageOf({
    name: 'jobs',
    lacks,
    texts: textsOf(additions),
    styles: ['/styles/desk.css', '/styles/kind.css'],
    scripts: [...additions.flatMap(({ desk }) => desk.scripts), '/kind/main.js'],
    links: { ...home, '/desk': 'nav.desk', '/docs': 'nav.api' },
    tools: CONNECTION + WHO,
    main: BLOCK,
  });

const queuesPage = ({ additions, lacks }: Project, isHome: boolean) =>
  pageOf({
    name: 'queues',
    lacks,
    isHome,
    data: { layout: 'wide' },
    texts: textsOf(additions),
    styles: ['/styles/desk.css', '/styles/overview.css'],
    scripts: [...additions.flatMap(({ desk }) => desk.scripts), '/desk/main.js'],
    links: { ...(!isHome && { '/': 'nav.messages' }), '/desk': 'nav.desk', '/kind': 'nav.kinds', '/docs': 'nav.api' },
    tools: CONNECTION + WHO,
    main: BLOCK,
  });

/** Builds the web process's pages. `sample` is an example shell command for sending a message, with `{origin}` as the server URL placeholder. */
export function webPages(
  sample: string | undefined,
  additions: readonly PageAdditions[],
  lacks: readonly Feature[] = [],
  hasQueues = false,
): Pages {
  const project = { additions, lacks, hasQueues };
  const home = homeLinks(project);
  return {
    html: {
      '/': lacks.includes('jobs') ? queuesPage(project, true) : livePage(sample, project),
      ...(hasQueues && { '/queues': queuesPage(project, false) }),
      '/kind': kindPage(project, home),
      '/desk': deskPage(project, home),
      ...Object.fromEntries(additions.flatMap((one) => Object.entries(one.html))),
    },
    folders: Object.fromEntries(additions.flatMap(({ folders }) => Object.entries(folders))),
  };
}
