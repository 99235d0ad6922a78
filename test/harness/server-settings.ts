import { SERVER_SETTINGS } from '../../db/server-settings.ts';
import { queryOnce } from './query-once.ts';

type Settings = Record<string, string>;

/** An unsuitable value for each setting in our list, or undefined if a test's user cannot change it. Others must make no difference. */
const UNSUITABLE: Record<keyof typeof SERVER_SETTINGS | 'timezone', string | undefined> = {
  synchronous_commit: 'off',
  // These also apply until a connection has changed them, or to a user's statements, so they allow for a busy machine.
  idle_session_timeout: '20000',
  statement_timeout: '29000',
  idle_in_transaction_session_timeout: '14000',
  transaction_timeout: '600000',
  exit_on_error: 'on',
  default_transaction_isolation: 'repeatable read',
  datestyle: 'German, DMY',
  intervalstyle: 'sql_standard',
  extra_float_digits: '-10',
  bytea_output: 'escape',
  standard_conforming_strings: 'off',
  array_nulls: 'off',
  transform_null_equals: 'on',
  quote_all_identifiers: 'on',
  xmloption: 'document',
  gin_fuzzy_search_limit: '1',
  enable_indexscan: 'off',
  enable_nestloop: 'off',
  enable_tidscan: 'off',
  plan_cache_mode: 'force_generic_plan',
  jit: 'on',
  timezone: 'Asia/Kathmandu',
  fsync: undefined,
  full_page_writes: undefined,
  autovacuum: undefined,
  track_counts: undefined,
  session_replication_role: undefined,
};

export const ODD_SETTINGS = Object.fromEntries(Object.entries(UNSUITABLE).filter(([, value]) => value)) as Settings;

/** Returns a URL whose connections begin with these settings, whatever those of the database and the role are. */
export function withSettings(url: string, settings: Settings): string {
  const changed = new URL(url);
  const options = Object.entries(settings).map(([name, value]) => `-c ${name}=${value.replaceAll(' ', '\\ ')}`);
  changed.search = `options=${encodeURIComponent([changed.searchParams.get('options') ?? '', ...options].join(' '))}`;
  return changed.toString();
}

/** Returns a URL for the test's own statements, which `ODD_SETTINGS` do not affect. */
export function withUsualSettings(url: string): string {
  const usual = Object.entries(SERVER_SETTINGS)
    .filter(([name]) => name in ODD_SETTINGS)
    .map(([name, { wanted }]) => [name, name.endsWith('_timeout') ? '0' : wanted] as const);
  return withSettings(url, { ...Object.fromEntries(usual), timezone: 'UTC' });
}

/** Changes the defaults of a database, or those of the URL's role in it. */
export async function setDefaults(url: string, of: 'database' | 'role', settings: Settings): Promise<void> {
  const target = `${of === 'role' ? 'role current_user in ' : ''}database ${new URL(url).pathname.slice(1)}`;
  const statements = Object.entries(settings).map(([name, value]) => `alter ${target} set ${name} = '${value}'`);
  await queryOnce(url, statements.join('; '));
}
