// For backward compatibility: if every kind has a `table` and every route an `answer`, these fields are typed as required, as up to 1.2.0.
import type { Config } from '../../config/define.ts';
import type { AnsweringKind, Kinds, TableKind } from '../../messages/message-kind.ts';

/** A `Kinds` map, narrowed to fit the kinds in the union `Given`. */
export type KindsOf<Given> = [Given] extends [TableKind]
  ? ReadonlyMap<string, [Given] extends [AnsweringKind] ? AnsweringKind : TableKind> & Kinds
  : Kinds;

export type ConfigOf<Given> = { readonly kinds: KindsOf<Given> } & Config;
