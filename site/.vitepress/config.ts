import { readFileSync } from 'node:fs';
import { anchorOf, pagesOf } from '../pages.ts';

type Render = (...args: unknown[]) => string;
/** VitePress is only installed to build the site, so its own types are not available to the linter. */
interface Markdown {
  render: Render;
  renderer: { rules: { code_inline: Render } };
}

const sections = pagesOf(readFileSync(new URL('../../docs/README.md', import.meta.url), 'utf8'));
const linkOf = (path: string) => `/${path.replace(/README\.md$|\.md$/, '')}`;
// Without this, a link to settings.env would be treated as a link to a page.
process.env.VITE_EXTRA_EXTENSIONS = 'env';

/** The changelog and the lists of exports would push the answers out of the first results. */
const isSearched = (path: string) => !/^(CHANGELOG|docs\/index|docs\/reference\/api\/(client|main))/.test(path);

export default {
  title: 'order-ingestion',
  description: 'Retries and a dead-letter desk for RabbitMQ, background jobs on PostgreSQL, and copies of tables.',
  lang: 'en-US',
  srcDir: '.staged',
  outDir: 'dist',
  head: [
    ['link', { rel: 'icon', href: 'data:,' }],
    // Examples have up to 100 columns.
    ['style', {}, 'html:root { --vp-layout-max-width: 1640px } #app .VPDoc .content-container { max-width: 900px }'],
  ],
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    anchor: { slugify: anchorOf },
    // GitHub gives no meaning to braces, and neither may the site.
    attrs: { disable: true },
    config({ renderer: { rules } }: Markdown) {
      const render = rules.code_inline;
      rules.code_inline = (...args) => render(...args).replace('<code', '<code v-pre');
    },
  },
  themeConfig: {
    nav: [
      { text: 'Desk', link: '/docs/desk/', activeMatch: '^/docs/desk/' },
      { text: 'Jobs', link: '/docs/jobs/', activeMatch: '^/docs/jobs/' },
      { text: 'RabbitMQ', link: '/docs/rabbitmq/', activeMatch: '^/docs/rabbitmq/' },
      { text: 'Tables', link: '/docs/tables/', activeMatch: '^/docs/tables/' },
      { text: 'Reference', link: '/docs/reference/api/kinds', activeMatch: '^/docs/reference/' },
      { text: 'llms.txt', link: '/llms.txt', target: '_self' },
    ],
    sidebar: sections.map(({ title, pages }, index) => ({
      text: title,
      collapsed: index > 0,
      items: pages.map(({ title: text, path }) => ({ text, link: linkOf(path) })),
    })),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        _render: (text: string, env: { relativePath: string }, markdown: Markdown) =>
          isSearched(env.relativePath) ? markdown.render(text, env) : '',
      },
    },
  },
};
