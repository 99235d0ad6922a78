import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The root folder of the repository. */
export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const read = (path: string): string => readFileSync(`${ROOT}/${path}`, 'utf8');

/** A Markdown file. Its path is relative to the root. */
export interface Document {
  path: string;
  text: string;
}

/** All hand-written Markdown files, starting with those in the root folder. */
export const documents: Document[] = ['', 'docs/', 'docs/orders/', 'examples/rabbitmq-tour/']
  .flatMap((folder) =>
    readdirSync(`${ROOT}/${folder}`)
      .filter((name) => name.endsWith('.md'))
      .map((name) => `${folder}${name}`),
  )
  .map((path) => ({ path, text: read(path) }));

/** These pages describe the demonstration, or explain the names of earlier releases. */
export const ABOUT_ORDERS = /^(docs\/orders\/.*|docs\/glossary\.md|docs\/upgrading\.md|CHANGELOG\.md)$/;

export function documentAt(path: string): Document {
  const found = documents.find((document) => document.path === path);
  if (!found) throw new Error(`there is no ${path}`);
  return found;
}

/** The part of a document from this second-level heading to the next one. */
export function sectionOf({ path, text }: Document, heading: string): Document {
  const section = text.split(/^## /m).find((part) => part.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${path} has no section "${heading}"`);
  return { path, text: section };
}

/** The relative links of a document, with the path of their target from the root. */
export const linksOf = ({ path, text }: Document): { path: string; anchor: string | undefined }[] =>
  [...text.matchAll(/\]\((?!https?:|mailto:)([^)\s]+)\)/g)].map(([, target = '']) => {
    const [file = '', anchor] = target.split('#');
    return { path: file === '' ? path : join(dirname(path), file), anchor };
  });

/** A fenced code block, with the source from the `code:` comment above it, if any. */
export interface Block {
  language: string;
  code: string;
  source: string | undefined;
}

export function blocksOf({ text }: Document): Block[] {
  const blocks = text.matchAll(/(?:<!-- code: (\S+) -->\n)?^( *)```(\w*)\n([\s\S]*?)^ *```$/gm);
  return [...blocks].map(([, source, indent = '', language = '', code = '']) => ({
    source,
    language,
    code: code.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
  }));
}

/** All code in a document: code spans, and fenced blocks except those in the language `without`. */
export function codeOf(document: Document, without?: string): string[] {
  const prose = document.text.replaceAll(/^ *```[\s\S]*?^ *```$/gm, '');
  const blocks = blocksOf(document).filter(({ language }) => language !== without);
  return [...blocks.map(({ code }) => code), ...spansOf(prose)];
}

export const spansOf = (markdown: string): string[] =>
  [...markdown.matchAll(/`([^`]+)`/g)].map(([, span = '']) => span);

/** The cells of all table rows. A `|` within a cell is escaped as `\|`. */
export const rowsOf = ({ text }: Document): string[][] =>
  [...text.matchAll(/^\|(.*)\|$/gm)].map(([, row = '']) => row.split(/(?<!\\)\|/).map((cell) => cell.trim()));

/** The rows of the table whose header starts with these cells. */
export function tableOf(document: Document, ...heading: string[]): string[][] {
  const rows = rowsOf(document);
  const start = rows.findIndex((row) => heading.every((cell, index) => row[index] === cell));
  const end = rows.findIndex((_, index) => index > start + 1 && /^-+$/.test(rows[index + 1]?.[0] ?? ''));
  if (start < 0) throw new Error(`${document.path} has no table "${heading.join(' | ')}"`);
  return rows.slice(start + 2, end < 0 ? undefined : end);
}

/** The anchors that GitHub generates for the headings of a document. */
export function anchorsOf({ text }: Document): string[] {
  const withoutBlocks = text.replaceAll(/^ *```[\s\S]*?^ *```$/gm, '');
  return [...withoutBlocks.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(' ', '-'),
  );
}
