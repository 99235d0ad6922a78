// For backward compatibility: if every kind has a `table` and every route an `answer`, these fields are typed as required, as up to 1.2.0.
import type { Config } from '../../config/define.ts';
import type { AnsweringKind, AnyKind, Kinds, TableKind } from '../../messages/message-kind.ts';

/** The narrowest of three types that fits all kinds in the union `Given`. */
export type CommonKind<Given> = [Given] extends [AnsweringKind]
  ? AnsweringKind
  : [Given] extends [TableKind]
    ? TableKind
    : AnyKind;

/**
 * A `Kinds` map with narrower values. `Given` appears only as the subject of a condition, so TypeScript compares it in both directions. That
 * lets a program add any kind when it reassigns a variable, as in 1.3.0.
 */
// oxlint-disable-next-line typescript/no-empty-object-type -- An intersection would be compared by its members instead.
export interface KindsOf<Given> extends Narrowed<Given> {}
type Narrowed<Given> = ReadonlyMap<string, CommonKind<Given>> & Kinds;

export interface ConfigOf<Given> extends Config {
  readonly kinds: KindsOf<Given>;
}
