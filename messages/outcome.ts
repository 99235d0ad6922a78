// What an application can learn about a message.
import type { AnyKind, Kind } from './message-kind.ts';
import type { Ended, Row } from './steps.ts';
import type { Wait, WaitResult } from './wait.ts';

/**
 * Names a job by its ID, `{ kind, id }` or `{ kind, key }`. With the kind, the result is typed, and the kind's `aliases` and `hide` apply.
 *
 * The key is one that you gave to `sendIn`, to a handler's `send` or to a publisher. If that publisher has a `system`, add it.
 */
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

/** Carries the result type of a kind with steps or a table, for {@link ResultOfKind}. You do not need to name it. */
export interface Returning<Result> {
  // No member uses the result type, so that such kinds stay assignable to each other. This one is not present at runtime.
  readonly '~result'?: Returning<Result>;
}

/**
 * The result type of a kind with steps. TypeScript does not know which step is last, so this is the union of the results of all steps. It
 * leaves out waits, unless all steps wait.
 */
export type ResultOfSteps<Steps> = Steps[keyof Steps] extends (...given: never[]) => infer Result
  ? OfStep<Awaited<Result>> | ([Awaited<Result>] extends [Wait] ? WaitResult : never)
  : unknown;
type OfStep<Result> = Result extends symbol | Wait ? never : Result extends Ended ? Row : Result;

/** Carries the names in a kind's `hide`, for {@link ResultOfKind} and {@link DataOfKind}. You do not need to name it. */
export interface Hiding<Name extends string> {
  /** Not present at runtime. */
  readonly '~hidden'?: Hiding<Name>;
}

/**
 * The type of a kind's kept result, as in `ResultOfKind<typeof report>`. The result has passed through JSON, so a `Date` is a string. If
 * the kind has `hide`, the type includes `'[hidden]'` wherever a value may be masked. With `steps`, it is the union of their results,
 * because TypeScript does not know which step is last.
 */
export type ResultOfKind<Of> = MaskedFor<Of, JsonOfKind<Of>>;

type MaskedFor<Of, Value> = '~hidden' extends keyof Of
  ? Masked<Value, Of['~hidden'] extends Hiding<infer Name> | undefined ? Lowercase<Name> : never>
  : Value;

/** A type after `hide` has applied. A hidden field may be `'[hidden]'` as a whole, and so may any number or string that repeats a hidden value. */
export type Masked<Value, Name extends string> = Value extends number
  ? Value | '[hidden]'
  : Value extends string
    ? Value | (string extends Value ? never : `${string}[hidden]${string}`)
    : Value extends Date
      ? Value
      : Value extends readonly (infer Item)[]
        ? Masked<Item, Name>[]
        : Value extends object
          ? {
              [Key in keyof Value]:
                Masked<Value[Key], Name> | (MayBeHidden<Key, Name> extends false ? never : '[hidden]');
            }
          : Value;

/** Of a path such as `card.number`, only the last part is compared. */
type MayBeHidden<Key, Name extends string> = Name extends `${string}.${infer Rest}`
  ? MayBeHidden<Key, Rest>
  : string extends Key
    ? true
    : Lowercase<Key & string> extends Name
      ? true
      : false;

type JsonOfKind<Of> = AsJson<
  '~result' extends keyof Of
    ? Of['~result'] extends Returning<infer Result> | undefined
      ? Result
      : unknown
    : Of extends Kind<unknown, infer Result>
      ? Result
      : unknown
>;

/**
 * The type of the data that {@link outcome} and {@link findMessages} return for a kind. It is what the handler gets, with `'[hidden]'` wherever `hide` may
 * mask a value.
 */
export type DataOfKind<Of extends AnyKind> = MaskedFor<
  Of,
  ReturnType<Of['read']> extends { data: infer Data } ? Data : ReturnType<Of['read']>
>;

// oxlint-disable-next-line typescript/no-invalid-void-type -- a handler may return nothing
type Omitted = void | symbol | ((...given: never[]) => unknown);

/** The type of a value after it has passed through JSON. `Absent` is what becomes of a value that JSON omits. */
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
