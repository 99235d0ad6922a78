import { posix } from 'node:path';
import { pagesOf } from './pages.ts';
import { readSource } from './reference/text.ts';

/** Comments tell tests where a block of code comes from, and mark generated parts. */
export const withoutComments = (text: string): string => text.replaceAll(/^ *<!--.*-->\n/gm, '');

/** The guides as one text for coding assistants, followed by links to all other pages. Links are relative to the root. */
export function llmsText(): string {
  const pages = pagesOf(readSource('docs/README.md')).flatMap((section) => section.pages);
  const isGuide = ({ path }: { path: string }) => /^docs\/(desk|jobs|rabbitmq|tables)\//.test(path);
  const addressOf = (path: string) => path.replace(/README\.md/, 'index.md').replace(/\.md(?=#|$)/, '.html');
  const [title, summary = ''] = readSource('README.md').split('\n\n');
  return [
    `${title}\n\n${summary.replaceAll(/^/gm, '> ')}\n`,
    ...pages.filter(isGuide).map(({ path }) =>
      withoutComments(readSource(path))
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
