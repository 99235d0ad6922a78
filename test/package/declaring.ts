// Emits the declarations of a project that, as with pnpm, can import the package but none of its dependencies.
import { cp, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { compileProject } from './compiler.ts';

const KINDS = `
  const { Type } = api;
  export const data = Type.Object({
    text: Type.Readonly(Type.String()),
    list: Type.Optional(Type.Array(Type.Union([Type.Literal('a'), Type.Null(), Type.Enum(['b'])]))),
    map: Type.Record(Type.String(), Type.Tuple([Type.Integer(), Type.Boolean(), Type.Unknown()])),
    both: Type.Intersect([Type.Partial(Type.Object({ a: Type.Any() })), Type.Object({ b: Type.Number() })]),
    code: Type.Refine(Type.Unsafe<string>({}), () => true),
  });
  export const job = api.defineKind({ name: 'job', data, handle: (given) => given });
  export const row = api.defineKind({ name: 'row', data, table: 'rows', columns: ['text'], handle: (given) => given });
  export const steps = api.defineKind({ name: 'steps', data, steps: {
    first: ({ text }) => (text ? api.notYet : new api.Ended({})), second: async () => 1, last: () => ({ at: new Date() }) } });
  export const parent = api.defineKind({ name: 'parent', data, steps: {
    split: (given, { send }) => api.waitFor([send(job, given)], { timeout: '1d' }), last: (_, context) => ({ context, late: context.results.split.timedOut }) } });
  export const waits = [api.sleepFor('1h'), { ...api.sleepFor('1h') }] as const;
  export const outcomes = [{ ...(await api.outcome(null!, { kind: steps, key: 'a' })) }, await api.findMessages(null!, { kind: row }),
    await api.findMessages(null!, { kind: job, withData: true }), await api.countMessages(null!)] as const;
  export const hook = api.defineKind({ name: 'hook', on: { paid: (_, context) => ({ ...context }) } });
  export const parts = [{ ...job }, { ...row.http }, { ...job.read({}).data }, { ...api.createPublisher('') }] as const;
  export const wrapper = (given: Parameters<typeof api.defineKind>[0]) => [{ ...given }, api.defineKind(given)] as const;
  export const query = ({ client }: api.StoreContext) => client.query('select 1');`;

const PROGRAMS: Record<string, string> = {
  'order-ingestion': `${KINDS}
    export default api.defineConfig({ sources: { app: { tables: { 'public.*': { kind: api.copyOf(), deletes: 'keep' } } } } });
    export const configs = [api.defineConfig({ kinds: [row] }), { ...api.defineConfig({ kinds: [job] }) }] as const;
    export const others = [api.kindsOf(row), api.kindsOf(job), { ...api.order }, { ...(await api.startConsumer(configs[0])) }] as const;
    export const report = { ...(await api.verify({}, configs[0])) };`,
  'order-ingestion/client': KINDS,
  'order-ingestion/testing': `
    export const system = { ...(await api.startForTest(null!)) };
    export const results = [{ ...(await api.tryKind(null!, {})) }, { ...(await system.outcome('')) }] as const;
    export const wait = api.untilWaiting(system, '', '');
    export const rows = system.transaction((client) => client.query('select 1'));`,
  'order-ingestion/webhooks': `
    export const hook = api.stripe({ secret: 'a' });
    export const event = hook(null!);`,
};

/** For each entry point, resolves with the modules that the declarations of its program import. Rejects if one does not compile. */
export async function importsOfDeclarations(nodeModules: string): Promise<Map<string, string[]>> {
  const cwd = await mkdtemp(join(tmpdir(), 'order-ingestion-declaring-'));
  try {
    const store = join(cwd, 'node_modules/.pnpm/all/node_modules');
    for (const name of ['order-ingestion', 'typebox', '@types/pg', '@standard-schema/spec'])
      await cp(join(nodeModules, name), join(store, name), { recursive: true, dereference: true });
    await symlink(join(store, 'order-ingestion'), join(cwd, 'node_modules/order-ingestion'));
    // This file has to name the same types without an import of the package.
    await writeFile(join(cwd, 'second.mts'), `import * as first from './first.mjs'; export const all = { ...first };`);
    const compilerOptions = {
      declaration: true,
      emitDeclarationOnly: true,
      strict: true,
      skipLibCheck: true,
      module: 'nodenext',
      lib: ['es2023'],
    };
    const imports = new Map<string, string[]>();
    for (const [entry, program] of Object.entries(PROGRAMS)) {
      await writeFile(join(cwd, 'first.mts'), `import * as api from '${entry}';${program}`);
      await compileProject(cwd, { config: { compilerOptions, files: ['second.mts'] } });
      const texts = await Promise.all(['first', 'second'].map((name) => readFile(join(cwd, `${name}.d.mts`), 'utf8')));
      imports.set(entry, [...new Set(texts.join('').match(/(?<=(from |import\()['"])(?!\.\/first\.mjs)[^'"]+/g))]);
    }
    return imports;
  } finally {
    await rm(cwd, { recursive: true });
  }
}
