import { expect, test } from 'vitest';
import { type Block, documents, isForUsers } from './documents.ts';
import { exampleChecker } from './examples.ts';

const page = (...blocks: string[]) => blocks.map((code) => `\`\`\`ts\n${code}\n\`\`\`\n`).join('\nText.\n\n');
const WRONG = {
  path: 'wrong.md',
  text: page(
    "import { sendIn } from 'order-ingestion';\nconst to = 1;",
    'await sendIn(tx, welcome, { to });',
    "await sendIn(tx, welcome, { to: '' }, { wait: '1h' });\nawait outcome(db, '');",
  ),
};

const pages = documents.filter(({ path }) => isForUsers(path));
/** The generated reference also shows signatures and declarations. Its examples are the blocks that import something. */
const isExample = ({ code, isGenerated }: Block) => !isGenerated || /^import /m.test(code);
const errorsOf = exampleChecker([...pages, WRONG], isExample);

test('a wrong type, a wrong option and a missing import are found, each on its line', () => {
  expect(errorsOf(WRONG.path).map((error) => error.split(':')[1])).toEqual(['9', '15', '16']);
});

test.each(pages.map(({ path }) => path))('the examples of %s have no type errors', (path) => {
  expect(errorsOf(path)).toEqual([]);
});
