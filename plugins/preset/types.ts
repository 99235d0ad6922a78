// Up to release 1.2.0, every kind had a `table` and every route an `answer`. Programs that still fit that shape keep the narrower types.
import type { Config } from '../../config/define.ts';
import type { AnsweringKind, Kinds, TableKind } from '../../messages/message-kind.ts';

/** A `Kinds` map, narrowed to fit the kinds in the union `Given`. */
export type KindsOf<Given> = [Given] extends [TableKind]
  ? ReadonlyMap<string, [Given] extends [AnsweringKind] ? AnsweringKind : TableKind> & Kinds
  : Kinds;

export type ConfigOf<Given> = { readonly kinds: KindsOf<Given> } & Config;
