// The rules for imports, including imports of types and dynamic imports. CONTRIBUTING.md describes the folders.

/** From the bottom to the top. A folder imports only from lower levels, except that the entry points on the top level may import each other. */
const LEVELS = [
  ['runtime/'],
  ['messages/'],
  ['config/', 'db/', 'rabbitmq/'],
  ['desk/', 'tables/'],
  ['apis/', 'consumer/', 'kafka-relay/', 'local/'],
  ['doctor/'],
  ['plugins/'],
  ['cli/', 'testing/', '(index|client)\\.ts$'],
];
/** Code that a user could have written. */
const USER_CODE = ['demo/kinds/', 'demo/payment-provider/', 'demo/teams/', 'examples/'];
const NOT_SHIPPED = [...USER_CODE, 'bench/', 'build/', 'demo/', 'site/', 'test/', '[^/]+\\.config\\.[jt]s$', '\\.'];
const ENTRY_POINTS = ['(index|client)\\.ts$', 'testing/index\\.ts$', 'plugins/webhooks/index\\.ts$'];

const TESTS = '\\.(test|fixture)\\.[jt]s$';

const within = (paths) => paths.map((path) => `^${path}`);
const sourcesIn = (paths) => ({ path: within(paths), pathNot: TESTS });
const rule = (name, comment, from, to) => ({ name, comment, severity: 'error', from, ...(to && { to }) });

export default {
  forbidden: [
    rule('no-cycles', 'Move what both files need into one of them, or into a third.', {}, { circular: true }),
    ...LEVELS.slice(0, -1).flatMap((folders, level) =>
      folders.map((folder) =>
        rule('imports-point-down', 'Move the code down, pass it in, or add a member to Plugin.', sourcesIn([folder]), {
          path: within(LEVELS.slice(level).flat()),
          pathNot: within([folder]),
        }),
      ),
    ),
    rule('only-shipped-code', 'The package does not contain this file.', sourcesIn(LEVELS.flat()), {
      path: [TESTS, ...within(NOT_SHIPPED)],
      // `local/bootstrap.js` builds a fresh clone.
      pathNot: '^build/build',
    }),
    rule('pipeline-knows-no-feed', 'Add a member to Feed, or an Extension.', sourcesIn(['consumer/pipeline/']), {
      path: within(['consumer/broker/', 'consumer/scheduler/', 'rabbitmq/']),
    }),
    rule(
      'broker-can-be-absent',
      'Use the Outlet or the Carrier.',
      sourcesIn(['consumer/(?!broker/|process|configuration|quarantine/child)']),
      { path: '^consumer/broker/' },
    ),
    rule('plugins-are-independent', 'Only the preset combines plugins.', sourcesIn(['plugins/(?!preset/)([^/]+)/']), {
      path: '^plugins/',
      pathNot: '^plugins/$1/',
    }),
    rule('commands-use-the-preset', 'Add a member to Plugin instead.', sourcesIn(['cli/', 'testing/']), {
      path: '^plugins/(?!preset/)',
    }),
    rule('launcher-starts-processes', 'Run a command instead.', sourcesIn(['local/']), {
      path: within(['db/', 'rabbitmq/', 'tables/']),
    }),
    rule('users-import-the-package', "Import from 'order-ingestion'.", sourcesIn(USER_CODE), {
      path: within(LEVELS.flat()),
      pathNot: within(ENTRY_POINTS),
    }),
    rule('checker-is-independent', 'It must not share code with the system.', sourcesIn(['test/faults/checker/']), {
      dependencyTypes: ['local', 'aliased'],
      pathNot: '^test/faults/checker/',
    }),
    {
      ...rule('folder-has-a-level', 'Add the folder to LEVELS in .dependency-cruiser.js.', {}),
      // This limit is never reached, so the path alone decides.
      module: {
        path: '\\.[jt]s$',
        pathNot: within([...LEVELS.flat(), ...NOT_SHIPPED]),
        numberOfDependentsLessThan: 100,
      },
    },
  ],
  options: {
    exclude: ['node_modules', '^(\\.local|coverage|dist|site/dist)/'],
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'node', 'default'] },
    tsPreCompilationDeps: true,
    detectJSDocImports: true,
    skipAnalysisNotInRules: true,
  },
};
