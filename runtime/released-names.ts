/** Maps renamed settings to their names in 1.2.0 and earlier. Both names work everywhere. */
export const RELEASED_NAMES = {
  DESTINATION_DATABASE_URL: 'ENDPUT_DATABASE_URL',
  DESTINATION_PORT: 'ENDPUT_PORT',
  WEB_HTTP_PORT: 'STOREFRONT_HTTP_PORT',
  WEB_MAX_CLIENTS: 'STOREFRONT_MAX_CLIENTS',
  WEB_PORT: 'STOREFRONT_PORT',
} as const;

/** Each setting can also be written with this prefix, for applications that use its plain name themselves. */
export const SETTING_PREFIX = 'INGESTION_';

const PAIRS = Object.entries(RELEASED_NAMES);

/** Returns a setting's current name, followed by its old name, if any. */
export const namesOf = (name: string): readonly string[] => PAIRS.find((pair) => pair.includes(name)) ?? [name];

/** Returns whichever of a setting's names is set in `env`, for use in error messages. */
export const nameIn = (env: NodeJS.ProcessEnv, name: string): string => namesOf(name).find((one) => env[one]) ?? name;

/** Merges two layers of settings. `higher` overrides `lower`, even if they use different names for the same setting. */
export function overriding(lower: NodeJS.ProcessEnv, higher: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const replaced = PAIRS.filter((pair) => pair.some((name) => higher[name])).flat();
  return { ...Object.fromEntries(Object.entries(lower).filter(([name]) => !replaced.includes(name))), ...higher };
}

/** Defines each renamed setting under both names. Conflicting values are left alone, so that `conflictsIn` can still report them. */
export function withBothNames(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const added = PAIRS.flatMap(([name, released]) => {
    if (env[name]) return env[released] ? [] : [[released, env[name]] as const];
    return env[released] ? [[name, env[released]] as const] : [];
  });
  return { ...env, ...Object.fromEntries(added) };
}

/** Returns an error for each setting in `names` whose old and new names have different values. */
export const conflictsIn = (env: NodeJS.ProcessEnv, names: readonly string[]): string[] =>
  PAIRS.filter(
    ([name, released]) => names.includes(name) && env[name] && env[released] && env[name] !== env[released],
  ).map(([name, released]) => `${name} and its earlier name ${released} have different values. Remove one of them`);

/** The service, data folder and database names used in 1.2.0 and earlier. The demo still uses them. */
export const RELEASED_SERVICES = { web: 'storefront', destination: 'endput', database: 'db_postgres_endput' };
