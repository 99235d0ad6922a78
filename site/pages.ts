// The structure of the manual, which docs/README.md defines for readers of the repository, the site and llms.txt alike.
import { posix } from 'node:path';

export interface Page {
  title: string;
  /** Relative to the root of the repository. */
  path: string;
}

export interface Section {
  title: string;
  pages: Page[];
}

/** The sections of the index. A page is a list item that begins with a link. */
export function pagesOf(index: string): Section[] {
  const sections = index
    .split(/^## /m)
    .map((text) => ({
      title: text.slice(0, text.indexOf('\n')),
      pages: [...text.matchAll(/^(?:\*|\d+\.) \[([^\]]+)\]\(([^)#]+\.md)\)/gm)].map(([, title = '', path = '']) => ({
        title,
        path: posix.join('docs', path),
      })),
    }));
  return sections.slice(1).filter(({ pages }) => pages.length > 0);
}

/** The anchor that GitHub gives a heading. */
export const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-');

/** The headings of a page with their anchors. As on GitHub, a repeated anchor gets a number. */
export function headingsOf(text: string): [heading: string, anchor: string][] {
  const seen = new Map<string, number>();
  const withoutBlocks = text.replaceAll(/^ *```[\s\S]*?^ *```$/gm, '');
  return [...withoutBlocks.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => {
    const anchor = anchorOf(heading.replaceAll(/\]\([^)]*\)/g, ''));
    const earlier = seen.get(anchor) ?? 0;
    seen.set(anchor, earlier + 1);
    return [heading, earlier === 0 ? anchor : `${anchor}-${earlier}`];
  });
}
