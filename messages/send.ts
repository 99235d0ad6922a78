// Types for the handler context's `send`, which is implemented in `follow-ups.ts`.
import type { When } from './later.ts';

/** The options of the `send` in a context. */
export interface FollowUpOptions extends When {
  /**
   * Makes the job run only once. The first job with this kind and key wins, whether a handler, `sendIn` or a publisher without `system`
   * sends it. The key stays taken until the job is canceled, or deleted by retention.
   *
   * @defaultValue Each call adds a job.
   */
  key?: string | undefined;
}

/** The part of a kind from which `send` infers the type of the data. Every kind from `defineKind` fits. */
export interface KindWith<Input> {
  name: string;
  read(body: unknown): { data: unknown; readonly '~input'?: Input };
}

/**
 * The `send` in a context, which sends a follow-up job and returns its ID at once. The job exists if and only if the attempt's result
 * commits, so a crash cannot lose it and a retry cannot duplicate it. It takes a kind of the config, or its name.
 *
 * Throws an {@link InvalidMessageError} for an unknown kind, invalid data or options, or a job above 256 KiB. An attempt can send at most
 * 1,000 jobs, with 4 MiB in total. To send more, send a few jobs that each send a part. A call after the attempt has ended sends nothing,
 * and logs an error.
 *
 * The follow-ups of a finished step remain if a later step fails. Those of an ordered group keep its order only if their own kind is
 * ordered and puts them into one group. A row of a source table sends again for each change, unless you pass a `key`.
 *
 * @example
 * ```ts
 * import { defineKind, Type } from 'order-ingestion/client';
 *
 * export const signUp = defineKind({
 *   name: 'sign-up',
 *   data: Type.Object({ email: Type.String() }),
 *   handle: ({ email }, { send }) => {
 *     send(welcome, { to: email }, { delay: '1h' });
 *   },
 * });
 * ```
 */
export type Send = <Input = object>(
  kind: KindWith<Input> | string,
  data: NoInfer<Input>,
  options?: FollowUpOptions,
) => string;
