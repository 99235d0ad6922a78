import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { LIGHT_ENGINES } from '../../build/light.ts';
import { parse } from 'yaml';
import { KNOWN_SETTINGS } from '../../config/settings.ts';
import { orderLauncherSettings } from '../../config/order-settings.ts';
import { launcherSettings } from '../../runtime/launcher-settings.ts';
import {
  ABOUT_ORDERS,
  anchorsOf,
  blocksOf,
  codeOf,
  documentAt,
  documents,
  isForUsers,
  linksOf,
  read,
  ROOT,
  rowsOf,
  spansOf,
  tableOf,
} from './documents.ts';

const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
const makefile = read('Makefile');
const targets = [...makefile.matchAll(/^([a-z][a-z_-]*):.*## /gm)].map(([, name = '']) => name);
const benchmarks = /^BENCHMARKS := (.*)$/m.exec(makefile)?.[1]?.split(' ') ?? [];
const settings = new Map(
  Object.entries(KNOWN_SETTINGS).map(([name, schema]) => [name, String((schema as { default?: unknown }).default)]),
);
const compose = read('docker-compose.yml');
const portsOfCompose = new Map(
  [...compose.matchAll(/\$\{(\w+_PORT):-(\d+)\}/g)].map(([, name = '', preset = '']) => [name, preset]),
);
/** Names that look like settings but are not: variables of Compose, configs, the tests and the examples, and error codes. */
const OTHERS = [
  'COMPOSE_FILE',
  'COMPOSE_PROFILES',
  'OPERATOR_SESSION',
  'MONGO_URL',
  'FAULT_SEED',
  'FAULT_ORDERS',
  'DATABASE_URL',
  'BILLING_DATABASE_URL',
  'APP_DATABASE_URL',
  'BLOG_DATABASE_URL',
  'MASK_KEY',
  'SLACK_URL',
  'WEBHOOK_URL',
  'WEBHOOK_SECRET',
  'KEDA_DATABASE_URL',
  'RUN_IN_PROGRESS',
  'START_ABORTED',
  'RUN_FAILED',
  'ERR_PNPM_IGNORED_BUILDS',
  'RESPONSE_ALREADY_SENT',
];
const isKnown = (name: string) =>
  settings.has(name) ||
  settings.has(name.replace(/^INGESTION_/, '')) ||
  portsOfCompose.has(name) ||
  OTHERS.includes(name) ||
  /^(TEST|BENCH|NEXT|NODE|OTEL|SSL)_/.test(name);

// The changelog also names files that are gone.
test.each(
  documents.filter(({ path }) => path !== 'CHANGELOG.md').map((document) => [document.path, document] as const),
)('%s names files in code that exist', (_, document) => {
  const paths = spansOf(document.text).filter((span) =>
    /^(apis|cli|config|desk|plugins|tables|orders|webhooks|demo|released|testing|doctor|consumer|kafka-relay|db|messages|rabbitmq|runtime|local|bench|monitoring|docs|test|examples)\/[\w./-]+$/.test(
      span,
    ),
  );
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

describe.each(documents.map((document) => [document.path, document] as const))('%s', (_, document) => {
  const code = codeOf(document);
  // The changelog names what is gone.
  const current = document.path === 'CHANGELOG.md' ? { ...document, text: '' } : document;

  test('names make targets and npm scripts that exist', () => {
    const text = codeOf(current).join('\n');
    const made = [...text.matchAll(/\bmake ([a-z_-]+)/g)].map(([, name = '']) => name);
    expect(made.filter((name) => !targets.includes(name) && name !== 'help')).toEqual([]);
    const chosen = [...text.matchAll(/\bWHAT=([a-z-]+)/g)].map(([, name = '']) => name);
    expect(chosen.filter((name) => !benchmarks.includes(name))).toEqual([]);
    const run = [...text.matchAll(/\bnpm run ([\w:-]+)/g)].map(([, name = '']) => name);
    expect(run.filter((name) => !(name in scripts))).toEqual([]);
  });

  test('links to existing files and headings', () => {
    const broken = linksOf(document).filter(({ path, anchor }) =>
      anchor === undefined ? !existsSync(join(ROOT, path)) : !anchorsOf(documentAt(path)).includes(anchor),
    );
    expect(broken).toEqual([]);
  });

  test('runs existing files', () => {
    const ran = [...code.join('\n').matchAll(/\bnode (?:--env-file=\S+ )*--import tsx (examples\/\S+)/g)];
    expect(ran.map(([, file = '']) => file).filter((file) => !existsSync(join(ROOT, file)))).toEqual([]);
  });

  test('names variables that exist', () => {
    // TypeScript blocks may use the variables of the reader's application.
    const text = codeOf(current, 'ts').join('\n');
    const variables = [...text.matchAll(/(?<![\w./"'<$-])[A-Z][A-Z0-9]*_[A-Z0-9_]+(?![\w'(])/g)].map(([name]) => name);
    const explainsOldNames = ABOUT_ORDERS.test(document.path) || document.path === 'docs/troubleshooting.md';
    const isOld = (name: string) => explainsOldNames && /^(ENDPUT|STOREFRONT|ORDER)_/.test(name);
    expect(variables.filter((name) => !isKnown(name) && !isOld(name))).toEqual([]);
  });

  test('shows code exactly as in its source file', () => {
    for (const { source, language, code: shown } of blocksOf(document)) {
      // The blocks of the manual are type-checked instead.
      if (language === 'ts' && !isForUsers(document.path)) expect(source, shown).toBeDefined();
      if (source === undefined) continue;
      const [file = '', region] = source.split('#');
      const [, held] =
        region === undefined
          ? [undefined, read(file)]
          : (new RegExp(`^// #region ${region}\\n([\\s\\S]*?)^// #endregion`, 'm').exec(read(file)) ?? []);
      expect(shown, source).toBe(held);
    }
  });
});

test.each(benchmarks)('the benchmark %s has a script and is documented', (name) => {
  expect(scripts).toHaveProperty(`bench-${name}`);
  expect(read('bench/README.md')).toContain(`| \`make bench WHAT=${name}\` |`);
});

test('the manual lists every port with its default', () => {
  const rows = ['docs/install.md', 'demo/README.md']
    .map(documentAt)
    .flatMap(rowsOf)
    .filter(([, , variables = '']) => /^`\w+_PORT`/.test(variables));
  const documented = rows.flatMap(([, ports = '', variables = '']) => {
    const of = spansOf(variables);
    const numbers = ports.split(', ');
    expect(numbers).toHaveLength(of.length);
    return of.map((name, index): [string, string | undefined] => [name, numbers[index]]);
  });
  const ofLauncher = Object.keys({ ...launcherSettings, ...orderLauncherSettings }).filter((name) =>
    name.endsWith('_PORT'),
  );
  const all = new Set([...ofLauncher, ...portsOfCompose.keys()]);
  expect(new Set(documented.map(([name]) => name))).toEqual(all);
  for (const [name, port] of documented) expect(port, name).toBe(settings.get(name) ?? portsOfCompose.get(name));
});

test('demo/README.md lists the Compose files and profiles', () => {
  const demo = documentAt('demo/README.md');
  const profiles = Object.values((parse(compose, { merge: true }) as { services: object }).services).flatMap(
    (service) => (service as { profiles?: string[] }).profiles ?? [],
  );
  const listed = [...demo.text.matchAll(/COMPOSE_PROFILES=(\w+)/g)].map(([, name]) => name);
  // `mongo-upgrade` is only started by name, see docs/upgrading.md.
  expect(new Set([...listed, 'mongo-upgrade'])).toEqual(new Set(profiles));
  const files = [...demo.text.matchAll(/COMPOSE_FILE=([\w.:-]+)/g)].flatMap(([, list = '']) => list.split(':'));
  expect(files).not.toEqual([]);
  expect(files.filter((file) => !existsSync(join(ROOT, file)))).toEqual([]);
});

describe('a table of what you see and what to do', () => {
  test('quotes messages as the programs print them', () => {
    const folders = [
      'apis',
      'cli',
      'config',
      'consumer',
      'db',
      'desk',
      'doctor',
      'local',
      'messages',
      'plugins',
      'rabbitmq',
      'runtime',
      'tables',
    ];
    const files = folders.flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
        .filter((name) => /\.(ts|js)$/.test(name) && !name.includes('.test.'))
        .map((name) => read(`${folder}/${name}`)),
    );
    const source = files.join('\n').replaceAll(/'\s*\+\s*'/g, '');
    // Numbers and `...` stand for variable parts. The message that quotes a variable comes from Docker Compose.
    const parts = ['docs/desk/taking.md', 'docs/troubleshooting.md', 'demo/README.md']
      .map(documentAt)
      .flatMap((page) => tableOf(page, 'what you see', 'what to do'))
      .flatMap(([seen = '']) => spansOf(seen))
      .filter((span) => span.includes(' ') && !span.includes('"'))
      .flatMap((span) => span.split(/\.\.\.|\d+/))
      .map((part) => part.trim())
      .filter((part) => part !== '');
    expect(parts.length).toBeGreaterThan(5);
    expect(parts.filter((part) => !source.includes(part))).toEqual([]);
  });
});

describe('README.md', () => {
  const readme = documentAt('README.md');

  test('has at most 180 lines', () => {
    expect(readme.text.split('\n').length).toBeLessThanOrEqual(180);
  });

  const top = (lines: number) => ({ ...readme, text: readme.text.split('\n').slice(0, lines).join('\n') });

  test('says how to see the desk and run the tests in its first 25 lines', () => {
    expect(top(25).text).toMatch(/^make start_with_logs .*\nmake sample-desk [^]*^make test /m);
  });

  test('has a whole program in its first 60 lines', () => {
    expect(blocksOf(top(60)).map(({ source }) => source)).toContain('examples/first-job/job.mts');
  });

  test('asks for the oldest Node version that runs the code', () => {
    expect(readme.text).toContain(`Node ${LIGHT_ENGINES.node.replace('>=', '')} or newer`);
  });

  test('names the Node versions that the linter supports', () => {
    const { engines } = JSON.parse(read('node_modules/oxlint/package.json')) as { engines: { node: string } };
    expect(engines.node).toBe('^20.19.0 || >=22.12.0');
    const text = documentAt('CONTRIBUTING.md').text.replaceAll(/\s+/g, ' ');
    expect(text).toContain('`make test` requires 20.19, 22.12 or 24');
  });
});

test('CHANGELOG.md has a section for the version of package.json', () => {
  const { version } = JSON.parse(read('package.json')) as { version: string };
  expect(documentAt('CHANGELOG.md').text).toMatch(new RegExp(`^## \\[${version.replaceAll('.', '\\.')}\\]`, 'm'));
});
