/**
 * The hash of each version of the SQL functions in `functions/`, oldest first. The length of this list is the current version, so only ever
 * append to it. After an edit, a unit test prints the new hash.
 */
export const FUNCTION_VERSIONS: readonly string[] = [
  'cd06402ae069dd9d',
  '03a26ea64837f0c6',
  'b96647b8855fbcfd',
  '612221577e4f36ea',
  '36e7ca7ab8a16131',
  'a20268c0ace21527',
  '5f415fc87e3df0c1',
  'bea7acd59f8dea6b',
  '07949e28078bbce0',
  'c3a990b205ef52b3',
  '5223e25d04dd9290',
  '56a884561098f17a',
  '952d151a61d6462e',
];
