// Up to release 1.2.0, the types guaranteed a `table` on every kind and an `answer` on every route. Configs that have both keep those types.
import type { Config } from '../../config/define.ts';
import type { AnsweringKind, Kinds, TableKind } from '../../messages/message-kind.ts';

/** A `Kinds` map, narrowed to fit the kinds in the union `Given`. */
export type KindsOf<Given> = [Given] extends [TableKind]
  ? ReadonlyMap<string, [Given] extends [AnsweringKind] ? AnsweringKind : TableKind> & Kinds
  : Kinds;

export type ConfigOf<Given> = { readonly kinds: KindsOf<Given> } & Config;
