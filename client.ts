// The exports of 'order-ingestion/client', for defining kinds and sending. Applications bundle this entry, so it must not reach a process or a
// command, not even through a dynamic import.
export type * from './plugins/preset/inferred/kinds.ts';
export { default as Type, type Static } from 'typebox';
export { InvalidMessageError, RetryLater, TransientError, Unavailable } from './messages/failure.ts';
export { defineKind } from './plugins/preset/kind.ts';
export {
  type GroupKey,
  type Handler,
  type HttpRoute,
  type KeepOptions,
  type Kind,
  type Kinds,
  type LaneOptions,
  type LimitOptions,
  type ProjectKeepOptions,
  type RetryOptions,
  type TableKind,
} from './messages/message-kind.ts';
export type { Around, AroundJob } from './messages/around.ts';
export type { From, QueueDelivery } from './messages/from.ts';
export type { When } from './messages/later.ts';
export type { Log } from './messages/log.ts';
export type { Services, ServicesContext } from './messages/services.ts';
export type { Metadata } from './messages/received.ts';
export type {
  Store,
  StoreClient,
  StoreContext,
  StoreDeadContext,
  StoreEntry,
  StoreMany,
  StoreManyContext,
} from './messages/store.ts';
export type { FollowUpOptions, Send } from './messages/send.ts';
export {
  type AttemptContext,
  Ended,
  type HandlerContext,
  type JobContext,
  notYet,
  type Query,
  type Row,
  type Step,
} from './messages/steps.ts';
export {
  type AwaitedMessage,
  sleepFor,
  type Wait,
  waitFor,
  type WaitOptions,
  type WaitResult,
} from './messages/wait.ts';
export type { Publisher, PublisherOptions } from './rabbitmq/app-publisher.ts';
export { createPublisher, sendIn } from './plugins/preset/publisher.ts';
export type { SendInArrayOptions, SendInOptions } from './db/destination/send-in.ts';
export { cancelIn, countMessages, findMessages, outcome, type OutcomeOptions } from './plugins/preset/outcomes.ts';
export { findSchedules, scheduleIn, unscheduleIn } from './plugins/preset/schedules.ts';
export type {
  FindSchedulesOptions,
  FoundSchedule,
  ScheduleInOptions,
  SchedulesPage,
} from './db/destination/schedule-in.ts';
export type { CancelInResult } from './db/destination/cancel-in.ts';
export type {
  CountMessagesOptions,
  FindMessagesOptions,
  MessageCounts,
  MessagesPage,
  MessagesPageWithData,
} from './db/destination/outcomes/read.ts';
export type { JobState, MessageOutcome } from './messages/job-state.ts';
export type { DataOfKind, ResultOfKind, MessageRef } from './messages/outcome.ts';
export type { SqlClient } from './db/foreign-client.ts';
export { ConfigurationError } from './runtime/configuration.ts';
export type { Webhook } from './plugins/webhooks/hook.ts';
