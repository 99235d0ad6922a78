import tseslint from 'typescript-eslint';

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

const SQLSTATE = /^((08|2[23]|4[02]|5[3578]|P0|\d[A-Z])\d{3}|\d[\dA-Z]P\d\d)$/;

export default tseslint.config(
  { ignores: ['node_modules/', '.local/', 'coverage/', 'dist/', 'test/releases/*/'] },
  ...tseslint.configs.strictTypeChecked,
  {
    languageOptions: {
      parserOptions: {
        projectService: { allowDefaultProject: ['eslint.config.js', '.dependency-cruiser.js'] },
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
  {
    ignores: ['**/*.{test,fixture}.ts', '**/*.js', '{bench,demo,examples,test}/**'],
    rules: {
      'max-lines': ['error', 400],
      'no-restricted-syntax': [
        'error',
        { selector: '[operator="instanceof"][right.name="Error"]', message: 'it fails under Jest, use isError' },
        { selector: `Literal[value=${SQLSTATE}]`, message: 'name this SQLSTATE in db/errors.ts' },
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
  { files: ['**/*.js'], ignores: [PAGE], ...tseslint.configs.disableTypeChecked },
  // The types of these examples need their frameworks, so `test/package/frameworks.e2e.test.ts` checks them.
  { files: ['examples/{nestjs,nextjs}/**'], ...tseslint.configs.disableTypeChecked },
  { rules: { '@typescript-eslint/no-extraneous-class': ['error', { allowWithDecorator: true }] } },
  page,
);
