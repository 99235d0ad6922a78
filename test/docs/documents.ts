import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { headingsOf } from '../../site/pages.ts';

/** The root folder of the repository. */
export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const read = (path: string): string => readFileSync(`${ROOT}/${path}`, 'utf8');

/** A Markdown file. Its path is relative to the root. */
export interface Document {
  path: string;
  text: string;
}

const markdownIn = (folder: string, recursive: boolean): string[] =>
  readdirSync(join(ROOT, folder), { recursive, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => join(folder, name));

/** All Markdown files, starting with those in the root folder. */
export const documents: Document[] = [
  ...['', 'contributing', 'demo', 'bench', 'examples/rabbitmq-tour'].flatMap((at) => markdownIn(at, false)),
  ...markdownIn('docs', true),
].map((path) => ({ path, text: read(path) }));

export const isForUsers = (path: string): boolean => path === 'README.md' || path.startsWith('docs/');
export const isGenerated = ({ text }: Document): boolean => text.startsWith('<!-- Generated ');

/** These pages describe the demonstration, or names that are gone. */
export const ABOUT_ORDERS = /^((demo|bench|docs\/orders|docs\/reference)\/.*|docs\/upgrading\.md|CHANGELOG\.md)$/;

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

/** A fenced code block. */
export interface Block {
  language: string;
  code: string;
  /** The number of the code's first line in the document. */
  line: number;
  /** The file that the block repeats, from a `code:` comment above it. */
  source: string | undefined;
  /** Declarations that the block needs but does not show, from a `given:` comment above it. */
  given: string | undefined;
  isGenerated: boolean;
}

export function blocksOf(document: Document): Block[] {
  const { text } = document;
  const blocks = text.matchAll(/(?:<!-- (code|given): (.+) -->\n)?^( *)```(\w*)\n([\s\S]*?)^ *```$/gm);
  return [...blocks].map(({ index, 1: label, 2: comment, 3: indent = '', 4: language = '', 5: code = '' }) => ({
    language,
    code: code.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
    line: text.slice(0, index).split('\n').length + (label ? 2 : 1),
    source: label === 'code' ? comment : undefined,
    given: label === 'given' ? comment : undefined,
    isGenerated: isGenerated(document),
  }));
}

/** The text of a document without its code, comments and the targets of its links. */
export const proseOf = ({ text }: Document): string =>
  text.replaceAll(/^ *```[\s\S]*?^ *```$|<!--.*?-->|`[^`]*`|\]\([^)]*\)/gm, '').replaceAll(/\s+/g, ' ');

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
export const anchorsOf = ({ text }: Document): string[] => headingsOf(text).map(([, anchor]) => anchor);
