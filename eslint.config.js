import tseslint from 'typescript-eslint';

// The layers of the project and the folders that each may import from, see CONTRIBUTING.md. Folders of one layer never import
// each other.
const FLOORS = {
  runtime: [],
  messages: ['runtime'],
  config: ['runtime', 'messages'],
  db: ['runtime', 'messages'],
  rabbitmq: ['runtime', 'messages'],
  apis: ['runtime', 'messages', 'db', 'rabbitmq'],
  consumer: ['runtime', 'messages', 'db', 'rabbitmq'],
  'kafka-relay': ['runtime', 'messages', 'rabbitmq'],
  // It checks what all others need.
  doctor: ['runtime', 'messages', 'config', 'db', 'rabbitmq', 'apis', 'consumer', 'kafka-relay', 'local'],
};
// Tests are exempt, because they also use the test harness and start servers. So are the files that forward to what has moved.
const EXEMPT = ['**/*.test.ts', '**/*.fixture.ts', '{messages,kinds}/{order,new-order,purchase}/*.ts'];
const restrictImports = (folder, regex, message, more = {}) => ({
  files: [`${folder}/**/*.ts`],
  ignores: EXEMPT,
  rules: { 'no-restricted-imports': ['error', { patterns: [{ regex, message, ...more }] }] },
});
// Only index.ts and the adapter in released/ know the plugins. This rule also covers types and dynamic imports.
const PLUGIN_PATH = String.raw`/^(\.\.\x2f)+(orders|queues|webhooks|demo)\x2f/`;
const core = {
  files: [`{${Object.keys(FLOORS).join()},cli,local,testing}/**/*.ts`],
  ignores: EXEMPT,
  rules: {
    'no-restricted-syntax': [
      'error',
      {
        selector: `:matches(ImportDeclaration, ImportExpression, ExportNamedDeclaration, ExportAllDeclaration, TSImportType) Literal[value=${PLUGIN_PATH}]`,
        message: 'the library must not import orders or the demonstration: add a member to Plugin instead',
      },
    ],
  },
};
const floors = Object.entries(FLOORS).map(([floor, below]) => {
  const others = [...Object.keys(FLOORS), 'cli', 'examples', 'kinds', 'local', 'test'].filter(
    (name) => ![floor, ...below].includes(name),
  );
  const message = `${floor} may import only from: ${[floor, ...below].join(', ')}`;
  return restrictImports(floor, `^\\.\\.?/(.*/)?(${others.join('|')})/`, message);
});
const plugin = restrictImports('messages/plugin', '^\\.\\./(?!runtime/)', 'plugins load their parts lazily', {
  allowTypeImports: true,
});
const launcher = restrictImports(
  'local',
  '/(apis|consumer|kafka-relay|db|rabbitmq)/',
  'local starts these programs as processes and must not import them',
);
// What users write, so it imports the package by its name.
const users = restrictImports(
  '{demo/kinds,demo/payment-provider,kinds,examples}',
  `^(\\.\\./)+(${Object.keys(FLOORS).join('|')}|cli|local|orders|queues|webhooks|released)/`,
  "use import { ... } from 'order-ingestion'",
);
const checker = restrictImports(
  'test/faults/checker',
  '^(\\.\\.|\\./.*\\.\\./|/|#|file:)',
  'the checker must not share code with the system that it checks',
);
// The pages are plain JavaScript for browsers, with their own type check. They show untrusted text, so nothing may turn text
// into markup.
const PAGE = '{apis,plugins/orders}/pages/browser/**/*.js';
const asMarkup = ['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'write', 'createContextualFragment'];
const page = {
  files: [PAGE],
  languageOptions: { parserOptions: { projectService: false, project: 'tsconfig.page.json' } },
  rules: {
    'no-restricted-properties': [
      'error',
      ...asMarkup.map((property) => ({ property, message: 'use text nodes, see view/html.js' })),
    ],
    // lit-html is the only package in the import map. Its directives whose names begin with `unsafe` turn text into markup.
    'no-restricted-imports': [
      'error',
      {
        patterns: [
          {
            regex: '^(?!\\.|lit-html$|lit-html/directives/(?!unsafe))',
            message: 'this package is not in the import map',
          },
        ],
      },
    ],
  },
};

export default tseslint.config(
  { ignores: ['node_modules/', '.local/', 'coverage/', 'dist/', 'test/releases/*/'] },
  ...tseslint.configs.strictTypeChecked,
  {
    languageOptions: {
      parserOptions: {
        projectService: { allowDefaultProject: ['eslint.config.js'] },
        tsconfigRootDir: import.meta.dirname,
      },
    },
    rules: {
      '@typescript-eslint/switch-exhaustiveness-check': 'error',
      '@typescript-eslint/restrict-template-expressions': ['error', { allowNumber: true, allowBoolean: true }],
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      'no-console': 'error',
      'no-restricted-properties': [
        'error',
        { object: 'AbortSignal', property: 'any', message: 'it leaks memory, see runtime/abort.ts' },
      ],
    },
  },
  // Command-line programs.
  {
    files: [
      '{local,examples,demo,cli,test/faults/checker}/**',
      'test/{run-tests,checks,keep-servers}.ts',
      'test/browser/screenshots.ts',
      'test/harness/host-application.ts',
    ],
    rules: { 'no-console': 'off' },
  },
  ...floors,
  { ...plugin, files: ['messages/plugin.ts'] },
  core,
  launcher,
  users,
  checker,
  { files: ['**/*.js'], ignores: [PAGE], ...tseslint.configs.disableTypeChecked },
  page,
);
