import { CodedError } from './errors.ts';

/** The version of what a database stores. It keeps a process from opening a database that a later release has migrated. */
export interface StoreFormat {
  format: number;
  /** The minimum format that a release must support to open the database. */
  opens_from: number;
  /** The release that introduced the format. */
  release: string;
}

/** This release's format. Migrations record it in every database they change. */
export const FORMAT: StoreFormat = { format: 11, opens_from: 1, release: '2.0.0' };

/** Names a session after its format, so that a later migration can recognize a process that is frozen, but still connected. */
export const withFormat = (name: string): string => `${name} (format ${FORMAT.format})`;

/** Throws a `CodedError` if the store requires a newer release. `store` is the name to use in the error message. */
export function requireKnownFormat(store: string, found: StoreFormat | undefined): void {
  if (found === undefined || found.opens_from <= FORMAT.format) return;
  throw new CodedError(
    'STORE_TOO_NEW',
    `${store} was upgraded by release ${found.release} and cannot be opened by this older one. Nothing was changed: start ` +
      `release ${found.release} or later, or restore the backup from before the upgrade`,
  );
}
