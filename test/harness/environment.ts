import { findSetting } from '../../config/settings.ts';

/** Removes our settings, so that those of the developer do not reach a test or a benchmark. */
export const withoutSettings = (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(env).filter(([name]) => !findSetting(name) && !name.startsWith('INGESTION_')));
