/** Set by `local/bootstrap.js`, the entry point for this repository's make targets. */
export const BY_MAKE = 'ORDER_INGESTION_BY_MAKE';

const MAKE = {
  ...{ start: 'make start_with_logs', stop: 'make stop', logs: 'make logs', clean: 'make clean' },
  'desk-user': 'npm run desk-user',
};

/** Returns the command line to suggest to the user: `make stop` in this repository, and `npx order-ingestion stop` in a project. */
export const commandLine = (env: NodeJS.ProcessEnv, command: keyof typeof MAKE): string =>
  env[BY_MAKE] ? MAKE[command] : `npx order-ingestion ${command}`;
