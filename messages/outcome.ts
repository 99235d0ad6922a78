// What an application can learn about a message.
import type { AnyKind, Kind } from './message-kind.ts';
import type { Ended, Row } from './steps.ts';
import type { Wait, WaitResult } from './wait.ts';

/** A message's ID, or its kind with the ID or its key. `system` is only for the keys of a publisher with that option. */
export type MessageRef<Of extends AnyKind = AnyKind> =
  string | { kind: Of; key: string; system?: string | undefined } | { kind: Of; id: string };

export interface Target {
  id: string;
  /** See `idsOfKey`. */
  alias?: string;
  kind: AnyKind | undefined;
}

export const otherKindError = (caller: string, { id, kind }: Target): TypeError =>
  new TypeError(
    `${caller}: message ${id} is not of kind "${kind?.name ?? ''}". Check the ID. If you have renamed the kind, add its old name to aliases`,
  );

/** Carries the result type of a kind with steps or a table. No member uses that type, so such kinds stay assignable to each other. */
export interface Returning<Result> {
  /** Not present at runtime. */
  readonly '~result'?: Returning<Result>;
}

/** TypeScript does not know which property comes last, so this is the result of any step. Waits only count if all steps wait. */
export type ResultOfSteps<Steps> = Steps[keyof Steps] extends (...given: never[]) => infer Result
  ? OfStep<Awaited<Result>> | ([Awaited<Result>] extends [Wait] ? WaitResult : never)
  : unknown;
type OfStep<Result> = Result extends symbol | Wait ? never : Result extends Ended ? Row : Result;

/** The type of a kind's result after a round trip through JSON. */
export type ResultOfKind<Of> = AsJson<
  '~result' extends keyof Of
    ? Of['~result'] extends Returning<infer Result> | undefined
      ? Result
      : unknown
    : Of extends Kind<unknown, infer Result>
      ? Result
      : unknown
>;

/** The type of the data that a kind's handler gets. */
export type DataOfKind<Of extends AnyKind> =
  ReturnType<Of['read']> extends { data: infer Data } ? Data : ReturnType<Of['read']>;

// oxlint-disable-next-line typescript/no-invalid-void-type -- a handler may return nothing
type Omitted = void | symbol | ((...given: never[]) => unknown);

/** `Absent` is what becomes of a value that JSON omits. */
export type AsJson<Value, Absent = null> = unknown extends Value
  ? unknown
  : Value extends string | number | boolean | null
    ? Value
    : Value extends { toJSON(): infer Json }
      ? Json
      : Value extends bigint
        ? never
        : Value extends Omitted
          ? Absent
          : Value extends readonly (infer Item)[]
            ? AsJson<Item>[]
            : { [Name in keyof Value]: AsJson<Value[Name], undefined> };
