// The types that the compiler may infer from kinds and schemas. With `declaration: true`, it can only write a type that an entry point
// exports. That includes the types of our dependencies, which pnpm hides from the application.
export type { StandardSchemaV1 } from '@standard-schema/spec';
export type { PoolClient, QueryArrayResult, QueryResult, QueryResultRow } from 'pg';
export type {
  TAny,
  TArray,
  TBigInt,
  TBoolean,
  TCodec,
  TCyclic,
  TDependent,
  TEnum,
  TImmutable,
  TInteger,
  TIntersect,
  TLiteral,
  TNever,
  TNull,
  TNumber,
  TObject,
  TOptional,
  TProperties,
  TReadonly,
  TRecord,
  TRef,
  TRefine,
  TRest,
  TSchema,
  TString,
  TTemplateLiteral,
  TThis,
  TTuple,
  TUndefined,
  TUnion,
  TUnknown,
  TUnsafe,
  TVoid,
} from 'typebox';
export type { RecordedContent } from '../../../messages/attempt-record.ts';
export type { DataSchema, InputOf, OutputOf } from '../../../messages/data.ts';
export type { DataMessage, KindDefinition } from '../../../messages/define-kind.ts';
export type { Failure, FailureKind, HoldOptions } from '../../../messages/failure.ts';
export type { From, FromOptions, QueueDelivery } from '../../../messages/from.ts';
export type { JobState, MessageOutcome } from '../../../messages/job-state.ts';
export type { When } from '../../../messages/later.ts';
export type { Log } from '../../../messages/log.ts';
export type {
  AnyKind,
  DebounceTimes,
  GroupKey,
  HttpRoute,
  KeepOptions,
  Kind,
  Kinds,
  LaneOptions,
  LimitOptions,
  ProjectKeepOptions,
  RetryOptions,
  Schedule,
  SinkName,
  TableKind,
} from '../../../messages/message-kind.ts';
export type { AsJson, Hiding, Masked, ResultOfSteps, Returning } from '../../../messages/outcome.ts';
export type { Metadata } from '../../../messages/received.ts';
export type { RowKey } from '../../../messages/row-key.ts';
export type { FollowUpOptions, KindWith, Send } from '../../../messages/send.ts';
export type { Services, ServicesContext } from '../../../messages/services.ts';
export type { AttemptContext, JobContext, Query, Row, Step, StepContext, StepDone } from '../../../messages/steps.ts';
export type {
  Store,
  StoreClient,
  StoreContext,
  StoreDeadContext,
  StoreEntry,
  StoreMany,
  StoreManyContext,
} from '../../../messages/store.ts';
export type { AwaitedMessage, Wait, WaitResult } from '../../../messages/wait.ts';
export type { Webhook, WebhookEvent, WebhookRequest } from '../../webhooks/hook.ts';
