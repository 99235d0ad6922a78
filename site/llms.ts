import { posix } from 'node:path';
import { pagesOf } from './pages.ts';

/** Comments tell tests where a block of code comes from, and mark generated parts. */
export const withoutComments = (text: string): string => text.replaceAll(/^ *<!--.*-->\n/gm, '');

/** The three guides as one text for coding assistants, followed by links to all other pages. Links are relative to the root. */
export function llmsText(read: (path: string) => string): string {
  const pages = pagesOf(read('docs/README.md')).flatMap((section) => section.pages);
  const isGuide = ({ path }: { path: string }) => /^docs\/(jobs|rabbitmq|tables)\//.test(path);
  const addressOf = (path: string) => path.replace(/README\.md/, 'index.md').replace(/\.md(?=#|$)/, '.html');
  const [title, summary = ''] = read('README.md').split('\n\n');
  return [
    `${title}\n\n${summary.replaceAll(/^/gm, '> ')}\n`,
    ...pages.filter(isGuide).map(({ path }) =>
      withoutComments(read(path))
        .replaceAll(/^!\[.*\n\n/gm, '')
        .replaceAll(
          /\]\((?!https?:)([^)\s]+)\)/g,
          (_, target: string) =>
            `](${addressOf(target.startsWith('#') ? path + target : posix.join(posix.dirname(path), target))})`,
        ),
    ),
    '# Other pages\n',
    ...pages.filter((page) => !isGuide(page)).map((page) => `- [${page.title}](${addressOf(page.path)})`),
    '',
  ].join('\n');
}
