// `npm run env-example`: generates the settings lists from the validation schemas.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { SETTING_LISTS } from './setting-lists.ts';

for (const [file, text] of Object.entries(SETTING_LISTS)) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}
