// The default settings of `desk`. They have their own file, so that printing the plan does not load the whole library.
import { resolvePrefixed } from '../../config/settings.ts';

export const SETTINGS = { RABBITMQ_PREFIX: 'ingestion.' } as const;

export function settingsIn(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const given = Object.entries(resolvePrefixed(env)).filter(([, text]) => text);
  return { ...SETTINGS, ...Object.fromEntries(given) };
}
