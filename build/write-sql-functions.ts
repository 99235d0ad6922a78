// Entry point for `npm run sql-functions`.
import { join } from 'node:path';
import { FUNCTION_SOURCES, ROOT } from './build.ts';
import { writeChangedFunctions } from './sql-functions.ts';

const file = await writeChangedFunctions(join(ROOT, FUNCTION_SOURCES), join(ROOT, 'db/destination/migrations'));
process.stdout.write(file ? `Wrote ${file}\n` : 'No function has changed.\n');
