import { CodedError } from './errors.ts';

/**
 * A format version stored in each database, so that older releases refuse to open a database they would damage. Every release that stores
 * something new increments it. Release 0.1.0 used format 1 but did not record it, 1.4.0 used format 6 but recorded 5, and 1.7.0 used
 * format 9 but recorded 8.
 */
export interface StoreFormat {
  format: number;
  /** The minimum format that a release must support to open the database. */
  opens_from: number;
  /** The release that introduced the format. */
  release: string;
}

/** This release's format. Migrations record it in every database they change. */
export const FORMAT: StoreFormat = { format: 11, opens_from: 1, release: '2.0.0' };

/** Throws a `CodedError` if the store requires a newer release. `store` is the name to use in the error message. */
export function requireKnownFormat(store: string, found: StoreFormat | undefined): void {
  if (found === undefined || found.opens_from <= FORMAT.format) return;
  throw new CodedError(
    'STORE_TOO_NEW',
    `${store} was upgraded by release ${found.release} and cannot be opened by this older one. Nothing was changed: start ` +
      `release ${found.release} or later, or restore the backup from before the upgrade`,
  );
}
