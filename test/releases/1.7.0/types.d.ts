declare module '1.7.0/index' {
  import type { VerifyOptions, VerifyReport } from "1.7.0/apis/verify/command";
  import type { RepublishOptions, RepublishReport } from "1.7.0/apis/verify/republish";
  import type { Config } from "1.7.0/config/define";
  import { type ConsumerOptions, type IdleOptions, type StartOptions } from "1.7.0/config/start-options";
  import type { StoreSteps } from "1.7.0/plugins/preset/migrate";
  import type { Finding } from "1.7.0/doctor/finding";
  import type { AnyKind } from "1.7.0/messages/message-kind";
  import type { DeadLettersOptions, ImportOptions, ImportPreview, ImportReport } from "1.7.0/plugins/queues/dead-letters/options";
  import type { ConsumerHandle, DeskHandler, HostUser, IdleResult, Running } from "1.7.0/runtime/embedded";
  import type { Address } from "1.7.0/runtime/lifecycle";
  export * from "1.7.0/client";
  export type * from "1.7.0/plugins/preset/inferred/configs";
  export { type Channel, type ChannelOptions, slack, webhook, type WebhookChannelOptions } from "1.7.0/messages/channels";
  export type { Config, ConfigDefinition, Program, Source } from "1.7.0/config/define";
  export { defineConfig } from "1.7.0/plugins/preset/config";
  export type { SourceTable } from "1.7.0/messages/source-table";
  export { copyOf } from "1.7.0/plugins/preset/kind";
  export { kindsOf } from "1.7.0/plugins/preset/adapt";
  export type { Listener } from "1.7.0/messages/listener";
  export type { Attempt, Message } from "1.7.0/messages/message";
  export type { Finding, RepublishOptions, RepublishReport, StoreSteps, VerifyOptions, VerifyReport };
  export { orderRow } from "1.7.0/plugins/orders/handler";
  export { order } from "1.7.0/plugins/orders/kind";
  export type { Order, OrderMessage } from "1.7.0/plugins/orders/message";
  export { deadLettersOf } from "1.7.0/plugins/queues/dead-letters/kind";
  export type { DeadLettersOptions, ImportOptions, ImportPreview, ImportReport };
  export { deskUser, importQueue, migrate, planMigrations, previewImport, republish, runDoctor, verify, } from "1.7.0/plugins/preset/commands";
  export { clean, logs, runConsumer, runKafkaRelay, runSource, runStorefront, runWeb, start, stop, } from "1.7.0/plugins/preset/processes";
  export type { HostLogger } from "1.7.0/runtime/logger";
  export type { ConsumerOptions, IdleOptions, IdleResult, Running, StartOptions };
  export type RunningConsumer = Running & ConsumerHandle;
  export type RunningServer = Running & Address;
  export type RunningWeb = RunningServer & { intake?: Address; };
  export function startConsumer(kinds: readonly AnyKind[], options?: ConsumerOptions): Promise<RunningConsumer & { query(text: string, values?: unknown[]): Promise<{ rows: Record<string, unknown>[]; }>; }>;
  export function startConsumer(config: Config, options?: ConsumerOptions): Promise<RunningConsumer>;
  export function consumeUntilIdle(config: Config, options?: IdleOptions): Promise<IdleResult>;
  export function startWeb(kinds: readonly AnyKind[], options?: StartOptions): Promise<RunningWeb & { loginUrl: string; }>;
  export function startWeb(config: Config, options?: StartOptions): Promise<RunningWeb>;
  export type { DeskHandler, HostUser };
  export interface DeskOptions extends Pick<StartOptions, "settings" | "env" | "databaseUrl" | "databasePassword"> { config: Config; authorize(this: unknown, request: { headers: Record<string, string | string[] | undefined>; }): HostUser | undefined | Promise<HostUser | undefined>; }
  export function deskPlugin(app: object, options: DeskOptions): Promise<void>;
  export interface DeskHandlerOptions extends DeskOptions, Pick<StartOptions, "logger"> { prefix: string; }
  export function deskHandler(options: DeskHandlerOptions): Promise<DeskHandler>;
  export function startSource(config: Config, name: string, options?: StartOptions): Promise<RunningServer>;
  export function balance(env: Record<string, string | undefined>, url?: string): Promise<{ code: number; text: string; }>;
  export function init(folder: string): Promise<string>;
}
declare module '1.7.0/client' {
  export type * from "1.7.0/plugins/preset/inferred/kinds";
  export { default as Type, type Static } from "typebox";
  export { InvalidMessageError, RetryLater, TransientError, Unavailable } from "1.7.0/messages/failure";
  export { defineKind, type HttpEntrance } from "1.7.0/plugins/preset/kind";
  export { type GroupKey, type Handler, type HttpRoute, type KeepOptions, type Kind, type Kinds, type LaneOptions, type LimitOptions, type ProjectKeepOptions, type RetryOptions, type TableKind, } from "1.7.0/messages/message-kind";
  export type { Around, AroundJob } from "1.7.0/messages/around";
  export type { From, QueueDelivery } from "1.7.0/messages/from";
  export type { When } from "1.7.0/messages/later";
  export type { Log } from "1.7.0/messages/log";
  export type { Services, ServicesContext } from "1.7.0/messages/services";
  export type { Metadata } from "1.7.0/messages/received";
  export type { Store, StoreClient, StoreContext, StoreDeadContext, StoreEntry, StoreMany, StoreManyContext, } from "1.7.0/messages/store";
  export type { FollowUpOptions, Send } from "1.7.0/messages/send";
  export { type AttemptContext, Ended, type HandlerContext, type JobContext, notYet, type Query, type Row, type Step, } from "1.7.0/messages/steps";
  export { type AwaitedMessage, sleepFor, type Wait, waitFor, type WaitOptions, type WaitResult, } from "1.7.0/messages/wait";
  export type { PublisherOptions } from "1.7.0/rabbitmq/app-publisher";
  export { type CompletePublisher, createPublisher, type Publisher, sendIn } from "1.7.0/plugins/preset/publisher";
  export type { SendInArrayOptions, SendInOptions } from "1.7.0/db/destination/send-in";
  export { cancelIn, countMessages, findMessages, outcome, type OutcomeOptions } from "1.7.0/plugins/preset/outcomes";
  export { findSchedules, scheduleIn, unscheduleIn } from "1.7.0/plugins/preset/schedules";
  export type { FindSchedulesOptions, FoundSchedule, ScheduleInOptions, SchedulesPage, } from "1.7.0/db/destination/schedule-in";
  export type { CancelInResult } from "1.7.0/db/destination/cancel-in";
  export type { CountMessagesOptions, FindMessagesOptions, MessageCounts, MessagesPage, MessagesPageWithData, } from "1.7.0/db/destination/outcomes/read";
  export type { JobState, MessageOutcome } from "1.7.0/messages/job-state";
  export type { DataOfKind, ResultOfKind, MessageRef } from "1.7.0/messages/outcome";
  export type { SqlClient } from "1.7.0/db/foreign-client";
  export { ConfigurationError } from "1.7.0/runtime/configuration";
  export type { Webhook } from "1.7.0/plugins/webhooks/hook";
}
declare module '1.7.0/testing/index' {
  export type { SqlClient } from "1.7.0/db/foreign-client";
  export type { TestDouble, TestServices } from "1.7.0/testing/doubles";
  export type { OpenTestWait, TestOutcome, TestQuery } from "1.7.0/testing/outcome";
  export { sentIn, type SentJob } from "1.7.0/testing/sent-in";
  export { startForTest, type TestOptions, type TestSystem, untilWaiting } from "1.7.0/testing/start-for-test";
  export { type LogLine, type Tried, type TriedFollowUp, tryKind, type TryOptions } from "1.7.0/testing/try-kind";
  export type { TestClient } from "1.7.0/testing/try-store";
  export type { TestWait, TestWaitEnd } from "1.7.0/testing/try-wait";
  export type * from "1.7.0/plugins/preset/inferred/configs";
  export type * from "1.7.0/plugins/preset/inferred/kinds";
}
declare module '1.7.0/plugins/webhooks/index' {
  export { InvalidSignatureError, isSameSignature, type SenderWebhook, type Webhook, type WebhookEvent, type WebhookRequest, } from "1.7.0/plugins/webhooks/hook";
  export { github, type SenderOptions, shopify, standardWebhooks, stripe, type TimedSenderOptions, type UntimedSenderOptions, } from "1.7.0/plugins/webhooks/senders";
}
declare module '1.7.0/apis/verify/command' {
  import { type Difference, type Project, type TableResult } from "1.7.0/tables/verify/result";
  export interface OfTable { source: string; table: string | null; kind: string | null; label: string; }
  export interface VerifyOptions { tables?: readonly string[]; repair?: boolean; onDifference?: (difference: OfTable & Difference) => void; onProgress?: (progress: OfTable & { rows: number; of: number; isRepairing: boolean; }) => void; }
  export interface VerifyReport { equal: boolean; code: number; tables: (OfTable & TableResult & { after_repair: TableResult | null; })[]; }
}
declare module '1.7.0/apis/verify/republish' {
  import type { Project } from "1.7.0/tables/verify/result";
  type Bound = string | number | bigint | readonly (string | number | bigint)[];
  export interface RepublishOptions { table: string; source?: string; kind?: string; from?: Bound; to?: Bound; rerun?: boolean; wait?: boolean; onProgress?: (progress: { rows: number; of: number; }) => void; }
  export interface RepublishReport { source: string; table: string; kinds: string[]; rows: number; waited_for?: string | null; dead?: number; }
  export {};
}
declare module '1.7.0/config/define' {
  import type { Around } from "1.7.0/messages/around";
  import { type AnyKind, type Kinds, type ProjectKeepOptions } from "1.7.0/messages/message-kind";
  import { type Listener } from "1.7.0/messages/listener";
  import type { StartServices } from "1.7.0/messages/services";
  import type { ConfiguredSource, Decisions, SourceTables } from "1.7.0/messages/source-table";
  import { type Channel, type ConfiguredChannel } from "1.7.0/messages/channels";
  import { type Settings } from "1.7.0/config/settings";
  import { type DatabaseOptions } from "1.7.0/config/database";
  export interface Source<OfKind extends AnyKind = AnyKind> extends Decisions { port?: number; url?: string | undefined; tables?: SourceTables<OfKind>; }
  export interface Program { main: string; portVariable: string; port: number; urlVariable?: string; path?: string; files?: Readonly<Record<string, string>>; note?: string; }
  export interface ConfigDefinition<OfKind extends AnyKind = AnyKind> extends DatabaseOptions { kinds?: readonly OfKind[]; broker?: boolean | undefined; sources?: Readonly<Record<string, Source<OfKind>>>; services?: StartServices | undefined; around?: Around | undefined; listeners?: readonly Listener[]; notify?: readonly Channel[]; keep?: ProjectKeepOptions | "forever"; settings?: Settings; programs?: Readonly<Record<string, Program>>; compose?: string; }
  export interface Config { readonly kinds: Kinds; readonly sources: Readonly<Record<string, ConfiguredSource>>; readonly databasePassword?: DatabaseOptions["databasePassword"]; readonly services?: StartServices | undefined; readonly around?: Around | undefined; readonly listeners: readonly Listener[]; readonly notify: readonly ConfiguredChannel[]; readonly settings: Readonly<Record<string, string>>; readonly programs: Readonly<Record<string, Program>>; readonly compose: string | undefined; readonly warnings: readonly string[]; }
  export {};
}
declare module '1.7.0/config/start-options' {
  import type { Services } from "1.7.0/messages/services";
  import type { HostLogger } from "1.7.0/runtime/logger";
  import { type Config, type ConfigDefinition } from "1.7.0/config/define";
  import { type DatabaseOptions } from "1.7.0/config/database";
  export interface StartOptions extends DatabaseOptions { settings?: ConfigDefinition["settings"]; env?: Record<string, string | undefined>; logger?: HostLogger; signal?: AbortSignal; }
  export interface ConsumerOptions extends StartOptions { services?: Services | undefined; }
  export interface IdleOptions extends ConsumerOptions { maxTime?: string | undefined; signal?: AbortSignal; }
}
declare module '1.7.0/plugins/preset/migrate' {
  import type { Kinds } from "1.7.0/messages/message-kind";
  import type { Logger } from "1.7.0/runtime/logger";
  interface MigrateOptions { env: Record<string, string | undefined>; kinds: Kinds; logger: Logger; onStep?: ((name: string) => void) | undefined; }
  export interface StoreSteps { store: string; steps: string[]; }
  export const planMigrations: ({ env, kinds, logger }: MigrateOptions) => Promise<StoreSteps[]>;
  export {};
}
declare module '1.7.0/doctor/finding' {
  export interface Finding { subject: string; check: string; status: "ok" | "warning" | "problem" | "skipped"; message: string; }
}
declare module '1.7.0/messages/message-kind' {
  import type { TObject } from "typebox";
  import type { RecordedContent } from "1.7.0/messages/attempt-record";
  import type { DebounceTimes, GroupKey, PassedOptions, ProjectKeepOptions, Schedule } from "1.7.0/messages/kind-options";
  import type { When } from "1.7.0/messages/later";
  import type { Metadata } from "1.7.0/messages/received";
  import type { RowKey } from "1.7.0/messages/row-key";
  import type { AttemptContext, Query, Row, StepDone } from "1.7.0/messages/steps";
  import type { StoreContext, StoreDeadContext, StoreEntry, StoreManyContext } from "1.7.0/messages/store";
  export type { AttemptContext, Query, Row };
  export type { DebounceTimes, GroupKey, KeepOptions, LaneOptions, LimitOptions, ProjectKeepOptions, RetryOptions, Schedule, } from "1.7.0/messages/kind-options";
  export type Handler<Message, Context extends AttemptContext = AttemptContext> = (message: Message, context: Context) => Promise<Row | StepDone> | Row | StepDone;
  export interface Kind<Message, Result = Row> extends KindOptions { name: string; read(body: unknown): Message; title(body: unknown): string | undefined; record(message: Message): RecordedContent; handle(message: Message, context: AttemptContext): Promise<Result | StepDone> | Result | StepDone; onDelete?(key: RowKey, context: AttemptContext): unknown; store?(result: Result, context: StoreContext): unknown; storeMany?(batch: StoreEntry<Result>[], context: StoreManyContext): unknown; storeDeletion?(key: RowKey, context: StoreContext): unknown; storeDead?(message: Message, context: StoreDeadContext): unknown; check?(message: Message): void; group?(message: Message): GroupKey; priority?(message: Message): number; debounce?: DebounceTimes & { key(message: Message): GroupKey; }; unique?(message: Message): GroupKey; later?(message: Message): When | undefined; }
  export interface KindOptions extends PassedOptions { sink?: SinkName; schedule?: Schedule | undefined; steps?: readonly string[]; formerSteps?: Readonly<Record<string, string | null>>; handles?(metadata: Metadata & { error?: string | undefined; }): boolean; hide?: readonly string[]; identify?(body: unknown): Row; columns?: readonly string[]; key?: readonly string[]; verbatim?: true; template?(messageId: string, source: string): Record<string, unknown>; http?: HttpRoute; warnings?: readonly string[]; }
  export type TextRow = Readonly<Record<string, string | null>>;
  export interface Copying { hasAllColumns: boolean; create: boolean; record: "all" | "failures"; except?: readonly string[] | undefined; where?: string | undefined; map?: ((row: TextRow) => TextRow) | undefined; }
  export interface AttachedTable { table: string; kind: AnyKind; deletes: "keep" | "follow"; columns: readonly string[] | undefined; except?: readonly string[] | undefined; where?: string | undefined; map?: Copying["map"]; pattern?: string | undefined; }
  export interface TableKind<Message = unknown> extends Kind<Message> { table: string; columns: readonly string[]; }
  export type AnsweringKind<Message = unknown> = TableKind<Message> & { http?: { answer: string; }; };
  export type SinkName = "none" | "row" | "copy" | "store";
  export interface HttpRoute { path: string; data: TObject; role?: "sender"; answer?: string; complete?(data: object, context: { query: Query; acceptLanguage: string | undefined; }): Promise<object>; hasFailed?: (messageId: string, query: Query) => Promise<boolean>; }
  export type AnyKind = Kind<unknown, unknown>;
  export type Kinds = ReadonlyMap<string, AnyKind> & { readonly keep?: ProjectKeepOptions | "forever" | undefined; readonly broker?: boolean | undefined; };
  export function kindsOf(...kinds: readonly AnyKind[]): Kinds;
}
declare module '1.7.0/plugins/queues/dead-letters/options' {
  import type { ReturnTo } from "1.7.0/messages/from";
  import type { AnyKind, RetryOptions } from "1.7.0/messages/message-kind";
  export interface DeadLettersOptions { name?: string; patterns?: readonly string[]; aliases?: readonly string[]; url?: string | undefined; source?: string; errorHeader?: string; returnTo?: ReturnTo; watch?: string; retries?: RetryOptions; keep?: AnyKind["keep"]; hide?: readonly string[]; }
  export interface ImportOptions { queue: string; kind: string; as: "dead" | "waiting"; url?: string | undefined; source?: string | undefined; errorHeader?: string | undefined; readQuorum?: boolean | undefined; signal?: AbortSignal; onProgress?: (report: ImportReport) => void; }
  export interface ImportReport { source: string; found: number; taken: number; received: number; duplicates: number; ignored: number; deadAgain: number; }
  export interface ImportPreview { found: number; read: number; hasDeliveryLimit: boolean; undecodable: number; causes: { cause: string; queue: string | undefined; count: number; }[]; hazards?: string[]; }
}
declare module '1.7.0/runtime/embedded' {
  import type { IncomingMessage, ServerResponse } from "node:http";
  import { type Address, type Service } from "1.7.0/runtime/lifecycle";
  import { type HostLogger } from "1.7.0/runtime/logger";
  export interface Running { stop(): Promise<void>; readonly stopped: Promise<Error | undefined>; }
  export interface ConsumerHandle extends Partial<Address> { notReady(): string | undefined; metrics(): Promise<string>; }
  export interface IdleResult { isIdle: boolean; attempts: number; }
  export interface HostUser { name: string; role: "viewer" | "operator" | "sender"; }
  export interface DeskHandler { (request: IncomingMessage, response: ServerResponse, next?: () => void): void; attach(server: object): void; stop(): Promise<void>; }
}
declare module '1.7.0/runtime/lifecycle' {
  import { type Logger, type LogSettings } from "1.7.0/runtime/logger";
  export function createClosers(logger: Logger): { push(name: string, close: () => unknown): void; closeAll(): Promise<void>; };
  export type Closers = ReturnType<typeof createClosers>;
  export interface Host { logger: Logger; closers: Closers; fail: (error: unknown) => void; onState: (reason: string | undefined) => void; isEmbedded: boolean; }
  export interface Service<Handle = unknown> { name: string; settings: LogSettings; stopTimeout: number; warnings: readonly string[]; ended?: Promise<unknown> | undefined; open: (host: Host) => Promise<Handle>; }
  export interface Address { url: string; port: number; }
}
declare module '1.7.0/plugins/preset/inferred/configs' {
  export type { OfTable } from "1.7.0/apis/verify/command";
  export type { DatabaseOptions } from "1.7.0/config/database";
  export type { DatabasePassword } from "1.7.0/runtime/database-passwords";
  export type { Config, Program } from "1.7.0/config/define";
  export type { Settings } from "1.7.0/config/settings";
  export type { Around, AroundJob } from "1.7.0/messages/around";
  export type { ConfiguredChannel } from "1.7.0/messages/channels";
  export type { ReturnTo } from "1.7.0/messages/from";
  export type { GroupHold } from "1.7.0/messages/group-hold";
  export type { Mask } from "1.7.0/messages/hide";
  export type { DeadAttempt, Listener } from "1.7.0/messages/listener";
  export type { AttachedTable } from "1.7.0/messages/message-kind";
  export type { Attempt, Content, DeadLetterReason, Deletion, FollowUp, KeptMessage, Message, MessageBase, Outcome, Placement, Version, } from "1.7.0/messages/message";
  export type { StartServices } from "1.7.0/messages/services";
  export type { ConfiguredSource, ConfiguredTables, CopyOptions, SourceTable, TablePattern, } from "1.7.0/messages/source-table";
  export type { Progress } from "1.7.0/messages/steps";
  export type { CommonKind, ConfigOf, KindsOf } from "1.7.0/plugins/preset/types";
  export type { ConsumerHandle } from "1.7.0/runtime/embedded";
  export type { Address } from "1.7.0/runtime/lifecycle";
  export type { HostLogger } from "1.7.0/runtime/logger";
}
declare module '1.7.0/messages/channels' {
  export interface ChannelOptions { every?: string; kinds?: readonly (string | { readonly name: string; })[]; name?: string; }
  export interface WebhookChannelOptions extends ChannelOptions { secret: string | undefined | readonly (string | undefined)[]; }
  export interface Channel { readonly type: "slack" | "webhook"; readonly options: ChannelOptions; readonly credentials: () => { url: string | undefined; secrets: readonly (string | undefined)[]; }; }
  export interface ConfiguredChannel extends Omit<Channel, "options"> { readonly name: string; readonly every: number; readonly kinds: readonly string[] | undefined; }
  export function slack(url: string | undefined, options?: ChannelOptions): Channel;
  export function webhook(url: string | undefined, options: WebhookChannelOptions): Channel;
}
declare module '1.7.0/plugins/preset/config' {
  import { type ConfigDefinition } from "1.7.0/config/define";
  import type { AnsweringKind, AnyKind, TableKind } from "1.7.0/messages/message-kind";
  import type { ConfigOf } from "1.7.0/plugins/preset/types";
  export function defineConfig(definition: ConfigDefinition<AnsweringKind>): ConfigOf<AnsweringKind>;
  export function defineConfig(definition: ConfigDefinition<TableKind>): ConfigOf<TableKind>;
  export function defineConfig(definition: ConfigDefinition): ConfigOf<AnyKind>;
}
declare module '1.7.0/messages/source-table' {
  import type { AnyKind, AttachedTable, Copying, LaneOptions, RetryOptions, TableKind, TextRow } from "1.7.0/messages/message-kind";
  export type { AttachedTable };
  export interface SourceTable<OfKind extends AnyKind = AnyKind> { kind: OfKind | ((table: string) => OfKind); deletes?: "keep" | "follow"; columns?: readonly string[]; except?: readonly string[]; where?: string; }
  export type SourceTables<OfKind extends AnyKind = AnyKind> = Readonly<Record<string, SourceTable<OfKind> | (readonly SourceTable<OfKind>[] & NoOptions)>>;
  type NoOptions = Partial<Record<Exclude<keyof SourceTable, "kind">, undefined>>;
  export interface TablePattern { pattern: string; entries: readonly SourceTable[]; }
  export interface Decisions { newSecrets?: "wait" | "publish" | undefined; allow?: readonly string[] | undefined; }
  export interface ConfiguredTables extends Decisions { tables: readonly AttachedTable[]; patterns?: readonly TablePattern[]; leftOut?: readonly string[]; }
  export interface ConfiguredSource { port?: number; attached?: ConfiguredTables & { url: string | undefined; }; }
  export interface CopyOptions extends Partial<Omit<Copying, "hasAllColumns" | "map">> { map?: ((row: TextRow) => Readonly<Record<string, string | number | bigint | boolean | null>>) | undefined; columns?: readonly string[]; table?: string; name?: string; aliases?: readonly string[]; primary?: true; lane?: string | LaneOptions; retries?: RetryOptions; keep?: AnyKind["keep"]; hide?: readonly string[]; schema?: URL; }
  export const copyOf: (options?: CopyOptions) => (source: string) => TableKind;
}
declare module '1.7.0/plugins/preset/kind' {
  import type { defineKind as defineCoreKind } from "1.7.0/messages/define-kind";
  import type { HttpRoute, Query, TableKind } from "1.7.0/messages/message-kind";
  import { copyOf as coreCopyOf } from "1.7.0/messages/source-table";
  module "1.7.0/messages/message-kind" { interface KindOptions { hasProducts?: true; isCopy?: true; } interface HttpRoute { isShop?: true; offer?: (query: Query) => Promise<Record<string, unknown>[]>; document?: (messageId: string, query: Query) => Promise<{ name: string; pdf: Uint8Array; } | Uint8Array | undefined>; cancel?: (messageId: string, query: Query) => Promise<boolean>; } }
  export type HttpEntrance = HttpRoute;
  export const defineKind: typeof defineCoreKind;
  export function copyOf(options?: Parameters<typeof coreCopyOf>[0]): (table: string) => TableKind;
}
declare module '1.7.0/plugins/preset/adapt' {
  import type { Config } from "1.7.0/config/define";
  import { type AnyKind, type Kinds } from "1.7.0/messages/message-kind";
  import type { CommonKind, KindsOf } from "1.7.0/plugins/preset/types";
  export function kindsOf<Given extends readonly AnyKind[]>(...kinds: Given): KindsOf<CommonKind<Given[number]>>;
}
declare module '1.7.0/messages/listener' {
  import type { Attempt, Message } from "1.7.0/messages/message";
  export interface Listener { received?: (messages: readonly Message[]) => unknown; started?: (message: Message) => unknown; ended?: (attempt: Attempt) => unknown; settled?: (attempts: readonly Attempt[]) => unknown; dead?: (attempt: DeadAttempt) => unknown; }
  export type DeadAttempt = Attempt & { outcome: { state: "dead"; }; };
}
declare module '1.7.0/messages/message' {
  import type { Failure } from "1.7.0/messages/failure";
  import type { GroupHold } from "1.7.0/messages/group-hold";
  import type { Mask } from "1.7.0/messages/hide";
  import type { AnyKind, Row } from "1.7.0/messages/message-kind";
  import type { Metadata } from "1.7.0/messages/received";
  import type { RowKey } from "1.7.0/messages/row-key";
  import type { FollowUpOptions } from "1.7.0/messages/send";
  import type { Position, Progress } from "1.7.0/messages/steps";
  export type DeadLetterReason = "attempts_exhausted" | "invalid_message" | "refused_by_endput" | "consumer_crashed" | "canceled" | "erased";
  export type Content = { kind: AnyKind; message: unknown; metadata?: Metadata & { scheduledAt?: Date; }; description?: string | undefined; group?: string; sendAt?: Date; mask?: Mask; } | { kind: AnyKind; deletion: Deletion; description?: string | undefined; mask?: Mask; } | { unreadable: string; };
  export interface Deletion { isFollowed: boolean; key: Readonly<Record<string, string>>; keyData?: RowKey; successor?: { messageId: string; key: Deletion["key"]; }; }
  export interface Version { number: number; digest: string | undefined; key: string | undefined; isWalk?: boolean; rerun?: number; }
  export interface Timing { priority?: number | undefined; debounce?: { key: string; wait: number; maxWait: number | undefined; unique?: true; } | undefined; }
  export interface Placement extends Timing { lane: string; group: string; at?: Date | undefined; }
  export interface Arrived { messageId: string; kind: string; source: string; traceparent: string | undefined; body: () => Uint8Array | undefined; version?: Version | undefined; placement?: Placement | undefined; keptTitle?: string | undefined; }
  export interface MessageBase extends Arrived, Position { asciiBody?: string | undefined; largeBytes?: number | undefined; content: Content | undefined; progress: Progress | undefined; followsFailure?: boolean | undefined; isErased?: boolean | undefined; replaces?: KeptMessage | undefined; }
  export type Message = MessageBase & ({ state: "new"; settledAt?: undefined; dueAt?: undefined; reason?: undefined; error?: undefined; } | { state: "waiting"; settledAt: Date; dueAt: Date; reason?: undefined; error: Failure | undefined; } | { state: "stored" | "deleted"; settledAt: Date; dueAt?: undefined; reason?: undefined; error?: undefined; } | { state: "dead" | "discarded"; settledAt: Date; dueAt?: undefined; reason: DeadLetterReason; error: Failure; });
  export type KeptMessage = Exclude<Message, { state: "new"; }>;
  export interface FollowUp { messageId: string; kind: string; body: Uint8Array; keptTitle?: string | undefined; placement: Placement; traceparent: string; options: FollowUpOptions; sentAt: number; }
  export type Outcome = NextState & { followUps?: readonly FollowUp[]; };
  type NextState = { state: "stored"; kind: AnyKind; row: Row; result?: unknown; error?: undefined; } | { state: "deleted"; kind: AnyKind; deletion: Deletion; error?: undefined; } | { state: "waiting"; delay: number; error: Failure; progress?: undefined; } | { state: "waiting"; delay: number; error?: undefined; progress: Progress; } | { state: "dead"; reason: DeadLetterReason; error: Failure; title: string | undefined; };
  export interface Attempt { message: Message; outcome: Outcome; endedAt: Date; durationMs: number | undefined; turn?: number | undefined; hold?: GroupHold | undefined; }
  export {};
}
declare module '1.7.0/plugins/orders/handler' {
  import type { AttemptContext, Row } from "1.7.0/messages/steps";
  import { type OrderMessage } from "1.7.0/plugins/orders/message";
  export function orderRow(message: OrderMessage): Row;
}
declare module '1.7.0/plugins/orders/kind' {
  import type { TableKind } from "1.7.0/messages/message-kind";
  import { type OrderMessage } from "1.7.0/plugins/orders/message";
  export const order: TableKind<OrderMessage>;
}
declare module '1.7.0/plugins/orders/message' {
  import Type, { type Static } from "typebox";
  export const Order: Type.TObject<{ id: Type.TInteger; product: Type.TString; price: Type.TString; created_at: Type.TString; security_check: Type.TBoolean; }>;
  export type Order = Static<typeof Order>;
  export const OrderMessage: Type.TObject<{ schema_version: Type.TLiteral<1>; message_id: Type.TString; processing: Type.TObject<{ processing_times: Type.TInteger; }>; origin: Type.TObject<{ system: Type.TString; database_resource: Type.TString; schema_resource: Type.TString; table_resource: Type.TString; }>; order: Type.TObject<{ id: Type.TInteger; product: Type.TString; price: Type.TString; created_at: Type.TString; security_check: Type.TBoolean; }>; }>;
  export type OrderMessage = Static<typeof OrderMessage>;
}
declare module '1.7.0/plugins/queues/dead-letters/kind' {
  import type { Kind } from "1.7.0/messages/message-kind";
  import type { DeadLettersOptions } from "1.7.0/plugins/queues/dead-letters/options";
  export function deadLettersOf(queue: string, options?: DeadLettersOptions): Kind<unknown, unknown>;
}
declare module '1.7.0/plugins/preset/commands' {
  import type { VerifyOptions, VerifyReport } from "1.7.0/apis/verify/command";
  import type { RepublishOptions, RepublishReport } from "1.7.0/apis/verify/republish";
  import { type Config } from "1.7.0/config/define";
  import type { Finding } from "1.7.0/doctor/finding";
  import type { ImportOptions, ImportPreview, ImportReport } from "1.7.0/plugins/queues/dead-letters/options";
  import type { StoreSteps } from "1.7.0/plugins/preset/migrate";
  export function runDoctor(env: Record<string, string | undefined>, config: Config): Promise<Finding[]>;
  export function planMigrations(env: Record<string, string | undefined>, config: Config): Promise<StoreSteps[]>;
  export function migrate(env: Record<string, string | undefined>, config: Config): Promise<StoreSteps[]>;
  export function verify(env: Record<string, string | undefined>, config: Config, options?: VerifyOptions): Promise<VerifyReport>;
  export function republish(env: Record<string, string | undefined>, config: Config, options: RepublishOptions): Promise<RepublishReport>;
  export function importQueue(env: Record<string, string | undefined>, config: Config, options: ImportOptions): Promise<ImportReport>;
  export function previewImport(env: Record<string, string | undefined>, config: Config, options: ImportOptions): Promise<ImportPreview>;
  export function deskUser(env: Record<string, string | undefined>, args: string[]): Promise<number>;
}
declare module '1.7.0/plugins/preset/processes' {
  import { type Config } from "1.7.0/config/define";
  import type { Kinds } from "1.7.0/messages/message-kind";
  export function runConsumer(env: Record<string, string | undefined>, config: Config | Kinds): Promise<void>;
  export function runSource(env: Record<string, string | undefined>, config: Config): Promise<void>;
  export function runWeb(env: Record<string, string | undefined>, config: Config): Promise<void>;
  export const runStorefront: typeof runWeb;
  export function runKafkaRelay(env: Record<string, string | undefined>, config: Config): Promise<void>;
  export function start(env: Record<string, string | undefined>, config: Config): Promise<number>;
  export function stop(env: Record<string, string | undefined>, config: Config): Promise<void>;
  export function clean(env: Record<string, string | undefined>, config: Config): Promise<void>;
  export function logs(env: Record<string, string | undefined>): Promise<void>;
}
declare module '1.7.0/runtime/logger' {
  import { type DestinationStream, type Logger } from "pino";
  export type { Logger } from "pino";
  export interface LogSettings { LOG_LEVEL: string; LOG_FORMAT: "auto" | "json" | "pretty"; }
  export interface HostLogger extends Record<"trace" | "debug" | "info" | "warn" | "error" | "fatal", (fields: object, text?: string) => void> { child(fields: Record<string, unknown>): HostLogger; }
}
declare module '1.7.0/plugins/preset/inferred/kinds' {
  export type { StandardSchemaV1 } from "@standard-schema/spec";
  export type { PoolClient, QueryArrayResult, QueryResult, QueryResultRow } from "pg";
  export type { TAny, TArray, TBigInt, TBoolean, TCodec, TCyclic, TDependent, TEnum, TImmutable, TInteger, TIntersect, TLiteral, TNever, TNull, TNumber, TObject, TOptional, TProperties, TReadonly, TRecord, TRef, TRefine, TRest, TSchema, TString, TTemplateLiteral, TThis, TTuple, TUndefined, TUnion, TUnknown, TUnsafe, TVoid, } from "typebox";
  export type { RecordedContent } from "1.7.0/messages/attempt-record";
  export type { DataSchema, InputOf, OutputOf } from "1.7.0/messages/data";
  export type { DataMessage, KindDefinition } from "1.7.0/messages/define-kind";
  export type { Failure, FailureKind, HoldOptions } from "1.7.0/messages/failure";
  export type { From, FromOptions, QueueDelivery } from "1.7.0/messages/from";
  export type { JobState, MessageOutcome } from "1.7.0/messages/job-state";
  export type { When } from "1.7.0/messages/later";
  export type { Log } from "1.7.0/messages/log";
  export type { AnsweringKind, AnyKind, DebounceTimes, GroupKey, HttpRoute, KeepOptions, Kind, Kinds, LaneOptions, LimitOptions, ProjectKeepOptions, RetryOptions, Schedule, SinkName, TableKind, } from "1.7.0/messages/message-kind";
  export type { AsJson, Hiding, Masked, ResultOfSteps, Returning } from "1.7.0/messages/outcome";
  export type { Metadata } from "1.7.0/messages/received";
  export type { RowKey } from "1.7.0/messages/row-key";
  export type { FollowUpOptions, KindWith, Send } from "1.7.0/messages/send";
  export type { Services, ServicesContext } from "1.7.0/messages/services";
  export type { AttemptContext, JobContext, Query, Row, Step, StepContext, StepDone } from "1.7.0/messages/steps";
  export type { Store, StoreClient, StoreContext, StoreDeadContext, StoreEntry, StoreMany, StoreManyContext, } from "1.7.0/messages/store";
  export type { AwaitedMessage, Wait, WaitResult } from "1.7.0/messages/wait";
  export type { Webhook, WebhookEvent, WebhookRequest } from "1.7.0/plugins/webhooks/hook";
}
declare module '1.7.0/messages/failure' {
  export type FailureKind = "transient" | "invalid_message" | "refused_by_endput" | "consumer_crashed" | "canceled" | "erased";
  export interface Failure { kind: FailureKind; message: string; stack?: string; }
  class StacklessError extends Error { constructor(message: string, options?: ErrorOptions); }
  export class InvalidMessageError extends StacklessError { readonly code = "INVALID_MESSAGE"; readonly name = "InvalidMessageError"; }
  export class TransientError extends StacklessError { readonly code = "TRANSIENT"; readonly name = "TransientError"; }
  export interface HoldOptions extends ErrorOptions { scope?: "group" | undefined; }
  export class RetryLater extends StacklessError { readonly code = "RETRY_LATER"; readonly name = "RetryLater"; readonly delay: number; readonly scope: HoldOptions["scope"]; constructor(delay: string | Date, message?: string, options?: HoldOptions); constructor(delay: string | Date, options: HoldOptions); }
  export class Unavailable extends StacklessError { readonly code = "UNAVAILABLE"; readonly name = "Unavailable"; readonly service: string; readonly scope: HoldOptions["scope"]; constructor(service: string, options?: HoldOptions); }
  export {};
}
declare module '1.7.0/messages/around' {
  import type { Message } from "1.7.0/messages/message";
  import type { Metadata } from "1.7.0/messages/received";
  import type { HandlerContext, Query } from "1.7.0/messages/steps";
  import type { StoreClient } from "1.7.0/messages/store";
  export interface AroundJob extends Metadata, Pick<HandlerContext, "messageId" | "attempt" | "version" | "scheduledAt" | "signal" | "log" | "services"> { kind: string; hook: "handle" | "onDelete" | "store" | "storeMany" | "storeDeletion" | "storeDead"; step?: string | undefined; data: unknown; query?: Query | undefined; client?: StoreClient | undefined; batch?: readonly AroundJob[] | undefined; }
  export type Around = (job: AroundJob, next: () => Promise<void>) => unknown;
}
declare module '1.7.0/messages/from' {
  import type { Bytes } from "1.7.0/messages/bytes";
  import type { Metadata } from "1.7.0/messages/received";
  export interface QueueDelivery { queue: string; exchange: string; routingKey: string; headers: Readonly<Record<string, unknown>>; properties: Readonly<Partial<Record<"messageId" | "correlationId" | "type" | "contentType" | "contentEncoding", string> & Record<"appId" | "userId" | "replyTo" | "expiration", string> & Record<"timestamp" | "priority" | "deliveryMode", number>>>; }
  export type From<Data = unknown> = FromOptions<Data> & ({ queue: string; exchange?: never; routingKey?: never; } | { exchange: string; routingKey: string | readonly string[]; queue?: never; });
  export interface FromOptions<Data> { url?: string | undefined; source?: string; decode?: (body: Bytes, delivery: QueueDelivery) => unknown; key?: (message: QueueDelivery & { data: Data; }) => string | number | bigint | null | undefined; type?: (message: QueueDelivery & { data: Data; }) => string | null | undefined; }
  export type ReturnTo = string | ((letter: Metadata & { diedIn: string | undefined; }) => string | undefined);
}
declare module '1.7.0/messages/later' {
  export interface When { delay?: string | undefined; at?: Date | string | undefined; }
}
declare module '1.7.0/messages/log' {
  import type { Logger } from "1.7.0/runtime/logger";
  import { type Hide, type Mask } from "1.7.0/messages/hide";
  type Level = "debug" | "info" | "warn" | "error";
  type Line = [ text: string ] | [ fields: object, text?: string ];
  export type Log = Record<Level, (...line: Line) => void>;
  export {};
}
declare module '1.7.0/messages/services' {
  export interface Services { }
  export type WithServices = keyof Services extends never ? { services?: Services; } : { services: Services; };
  export interface ServicesContext { onStop: (close: () => unknown) => void; }
  export type StartServices = (context: ServicesContext) => Services | Promise<Services>;
}
declare module '1.7.0/messages/received' {
  export interface Metadata { type?: string | undefined; action?: string | undefined; headers?: Readonly<Record<string, unknown>> | undefined; exchange?: string | undefined; routingKey?: string | undefined; queue?: string | undefined; properties?: Readonly<Record<string, unknown>> | undefined; }
}
declare module '1.7.0/messages/store' {
  import type { PoolClient } from "pg";
  import type { Failure } from "1.7.0/messages/failure";
  import type { Metadata } from "1.7.0/messages/received";
  import type { HandlerContext } from "1.7.0/messages/steps";
  export type StoreClient = { connect(): Promise<PoolClient>; end(): Promise<void>; } & PoolClient;
  export interface StoreContext extends Metadata, Pick<HandlerContext, "messageId" | "attempt" | "isLastAttempt" | "version" | "scheduledAt" | "log" | "send" | "services"> { client: StoreClient; signal: AbortSignal; }
  export type Store<Result> = (result: Result, context: StoreContext) => unknown;
  export interface StoreDeadContext extends StoreContext { error: Failure; }
  export interface StoreEntry<Result> { result: Result; context: StoreContext; }
  export type StoreManyContext = Pick<StoreContext, "client" | "signal" | "services">;
  export type StoreMany<Result> = (batch: StoreEntry<Result>[], context: StoreManyContext) => unknown;
}
declare module '1.7.0/messages/send' {
  import type { When } from "1.7.0/messages/later";
  export interface FollowUpOptions extends When { key?: string | undefined; }
  export interface KindWith<Input> { name: string; read(body: unknown): { data: unknown; readonly "~input"?: Input; }; }
  export type Send = <Input = object>(kind: KindWith<Input> | string, data: NoInfer<Input>, options?: FollowUpOptions) => string;
}
declare module '1.7.0/messages/steps' {
  import type { Send } from "1.7.0/messages/send";
  import type { Log } from "1.7.0/messages/log";
  import type { Metadata } from "1.7.0/messages/received";
  import type { WithServices } from "1.7.0/messages/services";
  type Value = string | number | bigint | boolean | object | null;
  export type Row = Readonly<Record<string, Value>>;
  export type Query = <Result extends object>(text: string, values: readonly unknown[]) => Promise<Result[]>;
  export interface AttemptContext extends Metadata { messageId: string; attempt: number; isLastAttempt?: boolean; results: Progress["results"]; scheduledAt?: Date; version?: number; query: Query; signal: AbortSignal; log?: Log; send?: Send; progress?: JobContext["progress"]; }
  export interface HandlerContext extends AttemptContext, WithServices { log: Log; send: Send; }
  export interface JobContext extends HandlerContext { progress: (fraction: number) => void; }
  export interface StepContext<Name extends string> extends JobContext { results: JobContext["results"] & Readonly<Partial<Record<Name, any>>>; }
  export interface Position { cycle: number; attempt: number; }
  export interface Progress { results: Readonly<Record<string, unknown>>; step: string; cycle: number; attempt: number; }
  const STEP_DONE: unique symbol;
  export class StepDone { readonly [STEP_DONE] = true; readonly step: string; readonly result: unknown; readonly delay: number; constructor(step: string, result: unknown, delay?: number); }
  export const notYet: unique symbol;
  export class Ended { readonly row: Row; constructor(row: Row); }
  export type Step<Data, Context extends AttemptContext = AttemptContext> = (data: Data, context: Context) => unknown;
  export {};
}
declare module '1.7.0/messages/wait' {
  import type { MessageOutcome } from "1.7.0/messages/job-state";
  export type AwaitedMessage = string | { kind: { name: string; } | string; key: string; system?: string | undefined; } | { kind: { name: string; } | string; id: string; };
  export interface WaitOptions { timeout: string; onDead?: "block" | "pass" | undefined; }
  export interface WaitResult<Result = unknown> { timedOut: boolean; outcomes: MessageOutcome<Result>[]; }
  export class Wait { readonly messages: readonly AwaitedMessage[] | undefined; readonly timeout: number; readonly onDead: "block" | "pass"; constructor(messages: Wait["messages"], timeout: number, onDead?: Wait["onDead"]); }
  export function waitFor(messages: readonly AwaitedMessage[], options: WaitOptions): Wait;
  export const sleepFor: (duration: string) => Wait;
}
declare module '1.7.0/rabbitmq/app-publisher' {
  import type { DataMessage } from "1.7.0/messages/define-kind";
  import { type AnyKind, type Kind } from "1.7.0/messages/message-kind";
  import { type When } from "1.7.0/messages/later";
  export interface PublisherOptions { system?: string; timeout?: number; prefix?: string; }
  type SendOptions = { key?: string | undefined; traceparent?: string; } & When;
  export interface Publisher { send<Input = object>(kind: Kind<DataMessage<unknown, Input>, unknown> | string, data: NoInfer<Input>, options?: SendOptions): Promise<string>; sendMany<Input = object>(kind: Kind<DataMessage<unknown, Input>, unknown> | string, messages: readonly ({ data: NoInfer<Input>; } & SendOptions)[]): Promise<string[]>; cancel(kind: AnyKind | string, options: { key: string; }): Promise<"canceled" | "too_late" | "unknown">; runNow(kind: AnyKind | string, options: { key: string; step?: string; }): Promise<"due" | "too_late" | "unknown">; close(): Promise<void>; }
  export function createPublisher(url: string, { system, timeout, prefix, }?: PublisherOptions): Publisher;
  export {};
}
declare module '1.7.0/plugins/preset/publisher' {
  import { type SendInArrayOptions, type SendInOptions } from "1.7.0/db/destination/send-in";
  import type { SqlClient } from "1.7.0/db/foreign-client";
  import type { DataMessage } from "1.7.0/messages/define-kind";
  import type { When } from "1.7.0/messages/later";
  import { type AnyKind, type Kind } from "1.7.0/messages/message-kind";
  import { type Publisher as Implementation, type PublisherOptions } from "1.7.0/rabbitmq/app-publisher";
  type Omissible<Methods> = { [Name in keyof Partial<Methods>]: Methods[Name] | (Methods[Name] & void); };
  export interface Publisher extends Pick<Implementation, "close">, Omissible<Pick<Implementation, "sendMany" | "cancel" | "runNow">> { send<Input = object>(kind: Kind<DataMessage<unknown, Input>, unknown> | string, data: NoInfer<Input>, options: { key: string; traceparent?: string; } & When): Promise<string>; }
  namespace laterMethods { let sendMany: Implementation["sendMany"]; let cancel: Implementation["cancel"]; let runNow: Implementation["runNow"]; }
  type LaterMethods = typeof laterMethods;
  export interface CompletePublisher extends Pick<Implementation, "send" | "close">, LaterMethods { }
  export function createPublisher(url: string, options?: PublisherOptions): CompletePublisher;
  export function sendIn<Input>(client: SqlClient, kind: Kind<DataMessage<unknown, Input>, unknown>, data: readonly NoInfer<Input>[], options?: SendInArrayOptions<NoInfer<Input>>): Promise<string[]>;
  export function sendIn<Input>(client: SqlClient, kind: Kind<DataMessage<unknown, Input>, unknown>, data: readonly NoInfer<Input>[], options?: SendInOptions<(data: NoInfer<Input>) => string>): Promise<string[]>;
  export function sendIn<Input>(client: SqlClient, kind: Kind<DataMessage<unknown, Input>, unknown>, data: NoInfer<Exclude<Input, readonly unknown[]>>, options?: SendInOptions): Promise<string>;
  export {};
}
declare module '1.7.0/db/destination/send-in' {
  import { type When } from "1.7.0/messages/later";
  import { type AnyKind } from "1.7.0/messages/message-kind";
  import { type QueryValue, type SqlClient } from "1.7.0/db/foreign-client";
  export interface SendInOptions<Key = string> extends When { key?: Key | undefined; traceparent?: string | undefined; }
  export interface SendInArrayOptions<Entry> extends Omit<SendInOptions<(data: Entry) => string>, keyof When> { at?: When["at"] | ((data: Entry) => When["at"]); delay?: When["delay"] | ((data: Entry) => When["delay"]); }
}
declare module '1.7.0/plugins/preset/outcomes' {
  import { type CancelInResult } from "1.7.0/db/destination/cancel-in";
  import { type CountMessagesOptions, type FindMessagesOptions, type MessageCounts, type MessagesPage, type MessagesPageWithData } from "1.7.0/db/destination/outcomes/read";
  import type { SqlClient } from "1.7.0/db/foreign-client";
  import { type MessageOutcome } from "1.7.0/messages/job-state";
  import { type AnyKind } from "1.7.0/messages/message-kind";
  import type { DataOfKind, ResultOfKind, MessageRef } from "1.7.0/messages/outcome";
  export interface OutcomeOptions { wait?: string | undefined; withData?: boolean | undefined; }
  export function outcome<Of extends AnyKind>(client: SqlClient, message: Exclude<MessageRef<Of>, string>, options: OutcomeOptions & { withData: true; }): Promise<MessageOutcome<ResultOfKind<Of>> & { data: DataOfKind<Of> | null; }>;
  export function outcome<Of extends AnyKind = AnyKind>(client: SqlClient, message: MessageRef<Of>, options?: OutcomeOptions): Promise<MessageOutcome<ResultOfKind<Of>>>;
  export function findMessages<Of extends AnyKind>(client: SqlClient, options: FindMessagesOptions<Of> & { kind: Of; withData: true; }): Promise<MessagesPageWithData<ResultOfKind<Of>, DataOfKind<Of>>>;
  export function findMessages<Of extends AnyKind = AnyKind>(client: SqlClient, options?: FindMessagesOptions<Of>): Promise<MessagesPage<ResultOfKind<Of>>>;
  export function countMessages(client: SqlClient, options?: CountMessagesOptions): Promise<MessageCounts>;
  export function cancelIn(client: SqlClient, message: MessageRef): Promise<CancelInResult>;
}
declare module '1.7.0/plugins/preset/schedules' {
  import { type FindSchedulesOptions, type ScheduleInOptions, type SchedulesPage } from "1.7.0/db/destination/schedule-in";
  import type { SqlClient } from "1.7.0/db/foreign-client";
  import type { DataMessage } from "1.7.0/messages/define-kind";
  import { type AnyKind, type Kind } from "1.7.0/messages/message-kind";
  import type { DataOfKind } from "1.7.0/messages/outcome";
  export function scheduleIn<Input>(client: SqlClient, kind: Kind<DataMessage<unknown, Input>, unknown>, data: NoInfer<Input>, options: ScheduleInOptions): Promise<void>;
  export function unscheduleIn(client: SqlClient, kind: AnyKind, options: { key: string; }): Promise<boolean>;
  export function findSchedules<Of extends AnyKind>(client: SqlClient, options: FindSchedulesOptions<Of>): Promise<SchedulesPage<DataOfKind<Of>>>;
}
declare module '1.7.0/db/destination/schedule-in' {
  import { type AnyKind, type Schedule } from "1.7.0/messages/message-kind";
  import { type SqlClient } from "1.7.0/db/foreign-client";
  export interface ScheduleInOptions extends Omit<Schedule, "data"> { key: string; }
  export interface FindSchedulesOptions<Of extends AnyKind = AnyKind> { kind: Of; key?: string | undefined; limit?: number | undefined; after?: string | null | undefined; withData?: boolean | undefined; }
  export interface FoundSchedule<Data = unknown> { key: string; cron: string; timeZone: string; nextAt: Date; lastAt: Date | null; lastId: string | null; data?: Data | null; }
  export interface SchedulesPage<Data = unknown> { schedules: FoundSchedule<Data>[]; next: string | null; }
}
declare module '1.7.0/db/destination/cancel-in' {
  import { type SqlClient } from "1.7.0/db/foreign-client";
  export type CancelInResult = "accepted" | "too_late" | "unknown";
}
declare module '1.7.0/db/destination/outcomes/read' {
  import type { JobState, MessageOutcome } from "1.7.0/messages/job-state";
  import { type AnyKind, type GroupKey } from "1.7.0/messages/message-kind";
  import { type QueryValue, type SqlClient } from "1.7.0/db/foreign-client";
  export interface FindMessagesOptions<Of extends AnyKind = AnyKind> { kind?: Of | undefined; state?: JobState | undefined; group?: NonNullable<GroupKey> | undefined; limit?: number | undefined; after?: string | null | undefined; withData?: boolean | undefined; }
  export type CountMessagesOptions = Pick<FindMessagesOptions, "kind" | "group">;
  export type MessageCounts = Record<"scheduled" | "waiting" | "running" | "retrying" | "dead", number>;
  export interface MessagesPage<Result = unknown> { messages: MessageOutcome<Result>[]; next: string | null; }
  export interface MessagesPageWithData<Result = unknown, Data = unknown> extends MessagesPage<Result> { messages: (MessageOutcome<Result> & { data: Data | null; })[]; }
}
declare module '1.7.0/messages/job-state' {
  export const JOB_STATES: readonly [ "scheduled", "waiting", "running", "retrying", "stored", "dead", "discarded", "replaced" ];
  export type JobState = (typeof JOB_STATES)[number];
  export interface MessageOutcome<Result = unknown> { id: string; kind: string | null; state: JobState | "unknown"; attempt: number; progress: number | null; dueAt: Date | null; result: Result | null; error: string | null; reason?: string; replacedBy?: string; resultNotKept?: "too_large" | "unwritable" | "erased"; }
}
declare module '1.7.0/messages/outcome' {
  import type { AnyKind, Kind } from "1.7.0/messages/message-kind";
  import type { Ended, Row } from "1.7.0/messages/steps";
  import type { Wait, WaitResult } from "1.7.0/messages/wait";
  export type MessageRef<Of extends AnyKind = AnyKind> = string | { kind: Of; key: string; system?: string | undefined; } | { kind: Of; id: string; };
  export interface Returning<Result> { readonly "~result"?: Returning<Result>; }
  export type ResultOfSteps<Steps> = Steps[keyof Steps] extends (...given: never[]) => infer Result ? OfStep<Awaited<Result>> | ([ Awaited<Result> ] extends [ Wait ] ? WaitResult : never) : unknown;
  type OfStep<Result> = Result extends symbol | Wait ? never : Result extends Ended ? Row : Result;
  export interface Hiding<Name extends string> { readonly "~hidden"?: Hiding<Name>; }
  export type ResultOfKind<Of> = MaskedFor<Of, JsonOfKind<Of>>;
  type MaskedFor<Of, Value> = "~hidden" extends keyof Of ? Masked<Value, Of["~hidden"] extends Hiding<infer Name> | undefined ? Lowercase<Name> : never> : Value;
  export type Masked<Value, Name extends string> = Value extends number ? Value | "[hidden]" : Value extends string ? Value | (string extends Value ? never : `${string}[hidden]${string}`) : Value extends Date ? Value : Value extends readonly (infer Item)[] ? Masked<Item, Name>[] : Value extends object ? { [Key in keyof Value]: Masked<Value[Key], Name> | (MayBeHidden<Key, Name> extends false ? never : "[hidden]"); } : Value;
  type MayBeHidden<Key, Name extends string> = Name extends `${string}.${infer Rest}` ? MayBeHidden<Key, Rest> : string extends Key ? true : Lowercase<Key & string> extends Name ? true : false;
  type JsonOfKind<Of> = AsJson<"~result" extends keyof Of ? Of["~result"] extends Returning<infer Result> | undefined ? Result : unknown : Of extends Kind<unknown, infer Result> ? Result : unknown>;
  export type DataOfKind<Of extends AnyKind> = MaskedFor<Of, ReturnType<Of["read"]> extends { data: infer Data; } ? Data : ReturnType<Of["read"]>>;
  type Omitted = void | symbol | ((...given: never[]) => unknown);
  export type AsJson<Value, Absent = null> = unknown extends Value ? unknown : Value extends string | number | boolean | null ? Value : Value extends { toJSON(): infer Json; } ? Json : Value extends bigint ? never : Value extends Omitted ? Absent : Value extends readonly (infer Item)[] ? AsJson<Item>[] : { [Name in keyof Value]: AsJson<Value[Name], undefined>; };
  export {};
}
declare module '1.7.0/db/foreign-client' {
  interface Methods { $queryRawUnsafe(text: string, ...values: string[]): PromiseLike<unknown>; executeQuery(compiled: object): PromiseLike<unknown>; unsafe(text: string, values: string[]): PromiseLike<unknown>; query(text: string, values: string[]): PromiseLike<unknown>; }
  type Method = keyof Methods | "transactionProvider" | "afterCommit" | "getTransactionContext";
  export type SqlClient = { [Name in Method]: Record<Name, (...given: never[]) => unknown>; }[Method] | { _: { session: object; }; };
  export interface QueryValue { (text: string, values: string[]): Promise<unknown>; scope: object; }
  export {};
}
declare module '1.7.0/runtime/configuration' {
  import Type, { type Static, type TProperties, type TSchema } from "typebox";
  export class ConfigurationError extends Error { readonly code = "CONFIGURATION_INVALID"; readonly name = "ConfigurationError"; }
}
declare module '1.7.0/plugins/webhooks/hook' {
  import type { Bytes } from "1.7.0/messages/bytes";
  import type { HttpRoute } from "1.7.0/messages/message-kind";
  module "1.7.0/messages/message-kind" { interface HttpRoute { webhook?: Webhook; bodyLimit?: number; } }
  export interface WebhookRequest { raw: Bytes; headers: Readonly<Record<string, string | undefined>>; method: string; url: string; query: URLSearchParams; json: () => unknown; form: () => Record<string, string | string[] | undefined> | undefined; }
  export interface WebhookEvent { key?: string | number | undefined; type?: string | undefined; action?: string | undefined; data?: unknown; json?: string | Bytes | undefined; headers?: Readonly<Record<string, string | undefined>> | undefined; response?: Response | undefined; }
  export type Webhook = (request: WebhookRequest) => WebhookEvent | Response | Promise<WebhookEvent | Response>;
  export interface SenderWebhook { (request: WebhookRequest): WebhookEvent; readonly faults: readonly string[]; }
  export class InvalidSignatureError extends Error { readonly code = "INVALID_SIGNATURE"; readonly name = "InvalidSignatureError"; constructor(message?: string); }
  export function isSameSignature(given: string | null | undefined, expected: string | undefined): boolean;
}
declare module '1.7.0/testing/doubles' {
  import type { Services } from "1.7.0/messages/services";
  export type TestDouble<Real> = Real extends (...args: never[]) => unknown ? Real | ((...args: Parameters<Real>) => ReturnType<Real>) : { [Name in keyof Real]?: TestDouble<Real[Name]>; };
  export type TestServices = { [Name in keyof Services]?: Services[Name] | TestDouble<Services[Name]>; };
}
declare module '1.7.0/testing/outcome' {
  import type { Failure } from "1.7.0/messages/failure";
  import type { DeadLetterReason } from "1.7.0/messages/message";
  import type { TestWait } from "1.7.0/testing/try-wait";
  export type TestQuery = <Row extends object = Record<string, unknown>>(text: string, values?: unknown[]) => Promise<Row[]>;
  export type TestOutcome = { state: "stored" | "deleted" | "replaced"; attempts: number; reason?: undefined; error?: undefined; } | { state: "dead" | "discarded"; attempts: number; reason: DeadLetterReason; error: Pick<Failure, "kind" | "message">; };
  export type OpenTestWait = Omit<TestWait, "timeout"> & { dueAt: Date; };
}
declare module '1.7.0/testing/sent-in' {
  import { type SqlClient } from "1.7.0/db/foreign-client";
  export interface SentJob { id: string; kind: string; data: unknown; at?: Date; }
  export function sentIn(transaction: SqlClient): Promise<SentJob[]>;
}
declare module '1.7.0/testing/start-for-test' {
  import type { PoolClient } from "pg";
  import type { Config } from "1.7.0/config/define";
  import type { Settings } from "1.7.0/config/settings";
  import { type AnyKind } from "1.7.0/messages/message-kind";
  import type { When } from "1.7.0/messages/later";
  import type { ServicesContext } from "1.7.0/messages/services";
  import type { HostLogger } from "1.7.0/runtime/logger";
  import type { TestServices } from "1.7.0/testing/doubles";
  import { type OpenTestWait, type TestOutcome, type TestQuery } from "1.7.0/testing/outcome";
  export interface TestOptions { prepare?: (system: Pick<TestSystem, "query" | "env">) => unknown; services?: TestServices | ((context: ServicesContext & Pick<TestSystem, "env">) => TestServices | Promise<TestServices>) | undefined; web?: boolean; settings?: Settings; keepDelays?: boolean; keepSchedules?: boolean; logger?: HostLogger; timeout?: number; }
  export interface TestSystem { env: Record<string, string> & { DESTINATION_DATABASE_URL: string; RABBITMQ_URL: string; }; url: string | undefined; intakeUrl: string | undefined; send(kind: AnyKind | string, data: object, options?: { key?: string; } & When): Promise<string>; outcome(messageId: string, options?: { timeout?: number; }): Promise<TestOutcome>; runNow(messageId: string, options?: { timeout?: number; }): Promise<void>; runSchedule(kind: AnyKind | string, options?: { scheduledAt?: Date; key?: string; }): Promise<string>; followUps(messageId: string): Promise<{ messageId: string; kind: string; }[]>; query: TestQuery; transaction<Result>(work: (client: PoolClient) => Promise<Result>): Promise<Result>; stop(): Promise<void>; }
  export function startForTest(config: Config, options?: TestOptions): Promise<TestSystem>;
  export function untilWaiting(system: TestSystem, messageId: string, step: string, options?: { timeout?: number; }): Promise<OpenTestWait>;
}
declare module '1.7.0/testing/try-kind' {
  import { type Around } from "1.7.0/messages/around";
  import { type DataMessage } from "1.7.0/messages/define-kind";
  import { type Failure } from "1.7.0/messages/failure";
  import { type Kind } from "1.7.0/messages/message-kind";
  import { type DeadLetterReason } from "1.7.0/messages/message";
  import { type Metadata } from "1.7.0/messages/received";
  import type { Row } from "1.7.0/messages/steps";
  import type { TestServices } from "1.7.0/testing/doubles";
  import { type TestClient } from "1.7.0/testing/try-store";
  import { type TestWait, type TestWaitEnd } from "1.7.0/testing/try-wait";
  export interface TryOptions extends Metadata { attempt?: number; deleted?: boolean; messageId?: string; scheduledAt?: Date | undefined; results?: Readonly<Record<string, unknown>>; waits?: Readonly<Record<string, TestWaitEnd>>; query?: (text: string, values: readonly unknown[]) => Promise<object[]> | object[]; client?: TestClient; services?: TestServices | undefined; around?: Around | undefined; }
  export interface LogLine extends Record<string, unknown> { level: "debug" | "info" | "warn" | "error"; msg?: string; }
  export interface TriedFollowUp { kind: string; data: unknown; messageId: string; key?: string; delay?: string; at?: Date; }
  type Details<Result> = { result: Result; row: Row; store: "ran" | "did not run: pass the option client" | undefined; error: Failure; delay: number; reason: DeadLetterReason; service: string; step: string; };
  type In<State, Result, Known extends keyof Details<Result>> = { state: State; } & Pick<Details<Result>, Known> & Partial<Record<Exclude<keyof Details<Result>, Known>, undefined>>;
  type Ending<Result> = In<"stored", Result, "result" | "row" | "store"> | In<"deleted", Result, "store"> | In<"retrying", Result, "error" | "delay"> | In<"dead", Result, "error" | "reason"> | In<"unavailable", Result, "service"> | In<"ignored", Result, never> | In<"postponed", Result, "step">;
  export type Tried<Result = unknown> = Ending<Result> & { logs: LogLine[]; followUps: TriedFollowUp[]; progress?: number[]; waits?: TestWait[]; };
  export function tryKind<Input, Result>(kind: Kind<DataMessage<unknown, Input>, Result>, data: NoInfer<Input> | object, options?: TryOptions): Promise<Tried<Result>>;
  export {};
}
declare module '1.7.0/testing/try-store' {
  export interface TestClient { query(text: string, values?: unknown[]): Promise<{ rows: unknown[]; }>; }
}
declare module '1.7.0/testing/try-wait' {
  import type { MessageOutcome } from "1.7.0/messages/job-state";
  export interface TestWait { step: string; messages: { id: string; kind?: string; key?: string; }[]; timeout: number; onDead: "block" | "pass"; }
  export type TestWaitEnd = "timeout" | readonly Partial<MessageOutcome>[];
}
declare module '1.7.0/plugins/webhooks/senders' {
  import { type SenderWebhook } from "1.7.0/plugins/webhooks/hook";
  export interface SenderOptions { secret: string | undefined | readonly (string | undefined)[]; }
  export interface TimedSenderOptions extends SenderOptions { tolerance?: number; }
  export interface UntimedSenderOptions extends SenderOptions { keyFrom?: "id" | "body"; }
  export const stripe: (options: TimedSenderOptions) => SenderWebhook;
  export const github: (options: UntimedSenderOptions) => SenderWebhook;
  export const shopify: (options: UntimedSenderOptions) => SenderWebhook;
  export function standardWebhooks(options: TimedSenderOptions): SenderWebhook;
}
declare module '1.7.0/tables/verify/result' {
  import Type, { type Static } from "typebox";
  import type { Kinds } from "1.7.0/messages/message-kind";
  import type { ConfiguredSource } from "1.7.0/messages/source-table";
  export interface Project { kinds: Kinds; sources: Readonly<Record<string, ConfiguredSource>>; }
  export const Difference: Type.TObject<{ type: Type.TEnum<[ "missing", "different", "surplus" ]>; key: Type.TRecord<"^.*$", Type.TString>; columns: Type.TArray<Type.TString>; is_dead: Type.TBoolean; }>;
  export type Difference = Static<typeof Difference>;
  export const TableResult: Type.TObject<{ compared: Type.TEnum<[ "values", "versions" ]>; rows: Type.TInteger; missing: Type.TInteger; different: Type.TInteger; surplus: Type.TInteger; dead: Type.TInteger; kept: Type.TInteger; overruled: Type.TInteger; in_flight: Type.TInteger; waited_for: Type.TUnion<[ Type.TString, Type.TNull ]>; examples: Type.TArray<Type.TObject<{ type: Type.TEnum<[ "missing", "different", "surplus" ]>; key: Type.TRecord<"^.*$", Type.TString>; columns: Type.TArray<Type.TString>; is_dead: Type.TBoolean; }>>; problem: Type.TUnion<[ Type.TString, Type.TNull ]>; }>;
  export type TableResult = Static<typeof TableResult>;
}
declare module '1.7.0/config/settings' {
  import type { Static, TObject, TProperties } from "typebox";
  import type { Kinds } from "1.7.0/messages/message-kind";
  import { type RELEASED_NAMES } from "1.7.0/runtime/released-names";
  export const KNOWN_SETTINGS: { PAYMENT_URL: import("typebox").TRefine<import("typebox").TString>; PAYMENT_PORT: import("typebox").TInteger; DB1_PORT: import("typebox").TInteger; DB2_PORT: import("typebox").TInteger; REDIS_PORT: import("typebox").TInteger; API_SYSTEM_1_PORT: import("typebox").TInteger; API_SYSTEM_2_PORT: import("typebox").TInteger; STOREFRONT_PORTS: import("typebox").TString; REDIS_URL: import("typebox").TRefine<import("typebox").TString>; SIMULATED_FAILURES: import("typebox").TEnum<[ "on", "off" ]>; RUN_LEASE: import("typebox").TRefine<import("typebox").TString>; IMPORT_KEY_TTL: import("typebox").TRefine<import("typebox").TString>; UPLOAD_SPACE: import("typebox").TString; RUN_WITH: import("typebox").TEnum<[ "auto", "docker", "local" ]>; SERVERS_PASSWORD: import("typebox").TString; DESTINATION_PORT: import("typebox").TInteger; ATTEMPT_LOG_PORT: import("typebox").TInteger; MONGO_PORT: import("typebox").TInteger; RABBITMQ_PORT: import("typebox").TInteger; RABBITMQ_MANAGEMENT_PORT: import("typebox").TInteger; CONSUMER_PORT: import("typebox").TInteger; WEB_PORT: import("typebox").TInteger; MONGO_EXPRESS_PORT: import("typebox").TInteger; PROMETHEUS_PORT: import("typebox").TInteger; GRAFANA_PORT: import("typebox").TInteger; KAFKA_PORT: import("typebox").TInteger; CONSUMERS: import("typebox").TInteger; INGESTION_URL: import("typebox").TString; INGESTION_TOKEN: import("typebox").TString; BALANCE_URL: import("typebox").TRefine<import("typebox").TString>; RABBITMQ_PLUGINS_DIR: import("typebox").TString; LOCAL_DIR: import("typebox").TString; KAFKA_URL: import("typebox").TString; KAFKA_RELAY_HTTP_PORT: import("typebox").TInteger; SYSTEM: import("typebox").TString; HTTP_PORT: import("typebox").TInteger; SOURCE_DATABASE_URL: import("typebox").TRefine<import("typebox").TString>; SOURCE_API_TOKEN: import("typebox").TString; PUBLISH: import("typebox").TEnum<[ "on_request", "continuously" ]>; PUBLISH_PAGE_SIZE: import("typebox").TInteger; PUBLISH_OUTAGE_LIMIT: import("typebox").TRefine<import("typebox").TString>; WEB_HTTP_PORT: import("typebox").TInteger; INTAKE_PORT: import("typebox").TOptional<import("typebox").TInteger>; INTAKE_HOST: import("typebox").TString; SOURCE_API_URLS: import("typebox").TRefine<import("typebox").TString>; VERIFY_INTERVAL: import("typebox").TRefine<import("typebox").TString>; TRUSTED_PROXIES: import("typebox").TString; SSO_USER_HEADER: import("typebox").TString; SSO_GROUPS_HEADER: import("typebox").TString; SSO_OPERATOR_GROUPS: import("typebox").TString; SSO_VIEWER_GROUPS: import("typebox").TString; WEB_MAX_CLIENTS: import("typebox").TInteger; IDEMPOTENCY_KEY_TTL: import("typebox").TRefine<import("typebox").TString>; REPEATED_BODY_TTL: import("typebox").TRefine<import("typebox").TString>; WEB_BASE_PATH: import("typebox").TString; DESK_URL: import("typebox").TString; DESK_READING: import("typebox").TEnum<[ "anyone", "login", "private" ]>; DESK_SESSION_TTL: import("typebox").TRefine<import("typebox").TString>; DESK_LOGINS_PER_MINUTE: import("typebox").TInteger; DESK_SECRETS_FOLDER: import("typebox").TString; DESK_SIGNING_SECRET: import("typebox").TString; DESK_OPERATOR_NAME: import("typebox").TString; DESK_OPERATOR_PASSWORD: import("typebox").TString; ATTEMPT_LOG_URL: import("typebox").TRefine<import("typebox").TString>; ATTEMPT_LOG_TTL: import("typebox").TRefine<import("typebox").TString>; CONSUMER_HTTP_PORT: import("typebox").TInteger; RETRY_TRANSPORT: import("typebox").TEnum<[ "auto", "plugin", "ttl" ]>; RETRY_DELAYS: import("typebox").TString; LANES: import("typebox").TString; SOURCE_USERS: import("typebox").TString; HANDLER_TIMEOUT: import("typebox").TRefine<import("typebox").TString>; STORE_TIMEOUT: import("typebox").TRefine<import("typebox").TString>; BATCH_SIZE: import("typebox").TInteger; BATCH_WAIT: import("typebox").TRefine<import("typebox").TString>; OUTAGE_HOLD: import("typebox").TRefine<import("typebox").TString>; LEASE_TIME: import("typebox").TRefine<import("typebox").TString>; SWEEP_INTERVAL: import("typebox").TRefine<import("typebox").TString>; SWEEP_OVERDUE: import("typebox").TRefine<import("typebox").TString>; DESTINATION_DATABASE_URL: import("typebox").TRefine<import("typebox").TString>; DESTINATION_CONNECTIONS: import("typebox").TOptional<import("typebox").TInteger>; RABBITMQ_PREVIOUS_PREFIX: import("typebox").TString; RABBITMQ_URL: import("typebox").TRefine<import("typebox").TString>; RABBITMQ_MANAGEMENT_URL: import("typebox").TRefine<import("typebox").TString>; RABBITMQ_PREFIX: import("typebox").TRefine<import("typebox").TString>; QUEUE_MEMBERS: import("typebox").TInteger; RABBITMQ_HEARTBEAT: import("typebox").TInteger; MAX_ATTEMPTS: import("typebox").TInteger; MIGRATE: import("typebox").TEnum<[ "on", "off" ]>; LOG_LEVEL: import("typebox").TEnum<[ "trace", "debug", "info", "warn", "error", "fatal", "silent" ]>; LOG_FORMAT: import("typebox").TEnum<[ "auto", "json", "pretty" ]>; STOP_TIMEOUT: import("typebox").TRefine<import("typebox").TString>; BREAKPOINTS: import("typebox").TEnum<[ "auto", "on", "off" ]>; HTTP_HOST: import("typebox").TString; ALLOWED_ORIGINS: import("typebox").TRefine<import("typebox").TString>; OTEL_EXPORTER_OTLP_ENDPOINT: import("typebox").TRefine<import("typebox").TString>; OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: import("typebox").TString; OTEL_TRACES_EXPORTER: import("typebox").TString; OTEL_SDK_DISABLED: import("typebox").TString; OTEL_EXPORTER_OTLP_HEADERS: import("typebox").TString; OTEL_TRACES_SAMPLER: import("typebox").TEnum<[ "parentbased_always_on", "parentbased_traceidratio", "parentbased_always_off", "always_on", "traceidratio", "always_off" ]>; OTEL_TRACES_SAMPLER_ARG: import("typebox").TNumber; };
  type Current = Partial<Static<TObject<typeof KNOWN_SETTINGS>>>;
  export type Settings = Current & { [Name in keyof typeof RELEASED_NAMES as (typeof RELEASED_NAMES)[Name]]?: Current[Name]; };
  export {};
}
declare module '1.7.0/config/database' {
  import { type DatabasePassword } from "1.7.0/runtime/database-passwords";
  export interface DatabaseOptions { databaseUrl?: string | undefined; databasePassword?: DatabasePassword | undefined; }
}
declare module '1.7.0/messages/attempt-record' {
  import Type, { type Static } from "typebox";
  export const StepRecord: Type.TObject<{ step: Type.TOptional<Type.TString>; step_number: Type.TOptional<Type.TInteger>; steps: Type.TOptional<Type.TInteger>; step_attempt: Type.TOptional<Type.TInteger>; result: Type.TOptional<Type.TString>; }>;
  export type StepRecord = Static<typeof StepRecord>;
  export const AttemptRecord: Type.TObject<{ max_attempts: Type.TOptional<Type.TInteger>; version: Type.TOptional<Type.TInteger>; processed_at: Type.TString; outcome: Type.TEnum<[ "succeeded", "advanced", "retrying", "dead" ]>; error: Type.TOptional<Type.TObject<{ kind: Type.TString; message: Type.TString; }>>; next_attempt_at: Type.TOptional<Type.TString>; consumer: Type.TString; duration_ms: Type.TOptional<Type.TNumber>; step: Type.TOptional<Type.TString>; step_number: Type.TOptional<Type.TInteger>; steps: Type.TOptional<Type.TInteger>; step_attempt: Type.TOptional<Type.TInteger>; result: Type.TOptional<Type.TString>; message_id: Type.TString; kind: Type.TOptional<Type.TString>; cycle: Type.TInteger; processing: Type.TObject<{ processing_attempts: Type.TInteger; processing_info: Type.TString; processing_times: Type.TOptional<Type.TInteger>; }>; origin: Type.TOptional<Type.TObject<{}>>; order: Type.TOptional<Type.TObject<{}>>; title: Type.TOptional<Type.TString>; }>;
  export type AttemptRecord = Static<typeof AttemptRecord>;
  export type RecordedContent = Pick<AttemptRecord, "origin" | "order" | "title" | "max_attempts"> & StepRecord & { processing_times?: number; };
}
declare module '1.7.0/messages/kind-options' {
  export interface PassedOptions<Attempts = number> { aliases?: readonly string[]; primary?: true; lane?: string | LaneOptions; ordered?: boolean; onDead?: "block" | "pass"; retries?: RetryOptions<Attempts>; timeout?: string; keep?: KeepOptions | "forever" | undefined; sample?: string; table?: string; hasNoMessageId?: true; schema?: URL; migrations?: URL; }
  export type GroupKey = string | number | bigint | null;
  export interface Schedule<Data = unknown> { cron: string; timeZone?: string | undefined; data?: Data; }
  export interface DebounceTimes { wait: string; maxWait?: string | undefined; }
  export interface LaneOptions { name?: string; concurrency?: number; rate?: string; total?: LimitOptions; perGroup?: LimitOptions; }
  export type LimitOptions = Pick<LaneOptions, "concurrency" | "rate">;
  export interface RetryOptions<Attempts = number> { attempts?: Attempts; delays?: readonly string[]; backoff?: { first: string; max: string; }; jitter?: number; }
  export interface KeepOptions { stored?: string | undefined; discarded?: string | undefined; dead?: string | undefined; data?: string | false | undefined; result?: string | false | undefined; }
  export interface ProjectKeepOptions extends KeepOptions { audit?: string | undefined; }
}
declare module '1.7.0/messages/row-key' {
  import { type DataSchema } from "1.7.0/messages/data";
  export type RowKey = Readonly<Record<string, unknown>>;
}
declare module '1.7.0/runtime/database-passwords' {
  export type DatabasePassword = () => string | Promise<string>;
}
declare module '1.7.0/messages/group-hold' {
  export type GroupHold = { service: string; delay?: undefined; } | { service?: undefined; delay: number; };
}
declare module '1.7.0/messages/hide' {
  import { type Failure } from "1.7.0/messages/failure";
  import { HIDDEN } from "1.7.0/runtime/added-values";
  export { HIDDEN };
  export type Hide = readonly string[];
  export type Mask = (text: string, only?: "whole") => string;
}
declare module '1.7.0/plugins/preset/types' {
  import type { Config } from "1.7.0/config/define";
  import type { AnsweringKind, AnyKind, Kinds, TableKind } from "1.7.0/messages/message-kind";
  export type CommonKind<Given> = [ Given ] extends [ AnsweringKind ] ? AnsweringKind : [ Given ] extends [ TableKind ] ? TableKind : AnyKind;
  export interface KindsOf<Given> extends Narrowed<Given> { }
  type Narrowed<Given> = ReadonlyMap<string, CommonKind<Given>> & Kinds;
  export interface ConfigOf<Given> extends Config { readonly kinds: KindsOf<Given>; }
  export {};
}
declare module '1.7.0/messages/define-kind' {
  import type { StandardSchemaV1 } from "@standard-schema/spec";
  import { type DataSchema, type InputOf, type OutputOf } from "1.7.0/messages/data";
  import type { KindDefinition } from "1.7.0/messages/kind-definition";
  import { type AnsweringKind, type Kind } from "1.7.0/messages/message-kind";
  import type { Hiding, ResultOfSteps, Returning } from "1.7.0/messages/outcome";
  import { type Metadata } from "1.7.0/messages/received";
  export type { KindDefinition };
  export interface DataMessage<Data, Input = Data> { message_id: string; origin?: { system: string; }; data: Data; readonly "~input"?: Input; }
  type ResultOf<Result, Results> = Awaited<[ keyof Results ] extends [ never ] ? Result : Results[keyof Results]>;
  type MessageOf<Schema> = DataMessage<OutputOf<Schema>, InputOf<Schema>>;
  type AttemptsOf<Data> = number | ((data: Data, metadata: Metadata) => number);
  export function defineKind<Schema extends DataSchema = StandardSchemaV1, const Column extends string = never, StepName extends string = never, Result = [ StepName ] extends [ never ] ? OutputOf<Schema> : unknown, Results = unknown, Steps = unknown, const Hidden extends string = never>(definition: KindDefinition<Schema, Column, Result, StepName, Results, Steps, Hidden, AttemptsOf<OutputOf<Schema>>>): ([ Column ] extends [ never ] ? Kind<MessageOf<Schema>, ResultOf<Result, Results>> : AnsweringKind<MessageOf<Schema>>) & ([ Column | StepName ] extends [ never ] ? unknown : Returning<[ keyof Steps ] extends [ never ] ? ResultOf<Result, Results> : ResultOfSteps<Steps>>) & ([ Hidden ] extends [ never ] ? unknown : Hiding<Hidden>);
}
declare module '1.7.0/messages/data' {
  import type { StandardSchemaV1 } from "@standard-schema/spec";
  import { type Static, type TObject, type TUnsafe } from "typebox";
  export type DataSchema = TypeBoxSchema | StandardSchemaV1;
  type TypeBoxSchema = TObject | TUnsafe;
  export type InputOf<Schema> = Schema extends StandardSchemaV1 ? StandardSchemaV1.InferInput<Schema> : OutputOf<Schema>;
  export type OutputOf<Schema> = Schema extends StandardSchemaV1 ? StandardSchemaV1.InferOutput<Schema> : Schema extends TypeBoxSchema ? Static<Schema> : never;
  export {};
}
declare module '1.7.0/messages/bytes' {
  export type Bytes = typeof globalThis extends { Buffer: { isBuffer(value: unknown): value is infer Type; }; } ? Type : Uint8Array;
}
declare module '1.7.0/runtime/released-names' {
  export const RELEASED_NAMES: { readonly DESTINATION_DATABASE_URL: "ENDPUT_DATABASE_URL"; readonly DESTINATION_PORT: "ENDPUT_PORT"; readonly WEB_HTTP_PORT: "STOREFRONT_HTTP_PORT"; readonly WEB_MAX_CLIENTS: "STOREFRONT_MAX_CLIENTS"; readonly WEB_PORT: "STOREFRONT_PORT"; };
}
declare module '1.7.0/runtime/added-values' {
  export const HIDDEN = "[hidden]";
  export {};
}
declare module '1.7.0/messages/kind-definition' {
  import type { InputOf, OutputOf } from "1.7.0/messages/data";
  import type { From } from "1.7.0/messages/from";
  import type { DebounceTimes, GroupKey, PassedOptions, Schedule } from "1.7.0/messages/kind-options";
  import type { When } from "1.7.0/messages/later";
  import type { HttpRoute } from "1.7.0/messages/message-kind";
  import type { Metadata } from "1.7.0/messages/received";
  import type { JobContext, Row, Step, StepContext } from "1.7.0/messages/steps";
  import type { Store, StoreContext, StoreDeadContext, StoreMany } from "1.7.0/messages/store";
  type RowWith<Column extends string> = Pick<Row, NoInfer<Column>>;
  type TypeHandler<Data, Result> = { handle(data: Data, context: JobContext): Result; }["handle"];
  type ResultOf<Result, Results> = Awaited<[ keyof Results ] extends [ never ] ? Result : Results[keyof Results]>;
  export interface KindDefinition<Schema, Column extends string, Result, StepName extends string, Results = unknown, Steps = unknown, Hidden extends string = never, Attempts = number> extends PassedOptions<Attempts> { name: string; hide?: readonly Hidden[] | readonly string[]; data?: Schema; upgrade?(old: Record<string, unknown>): unknown; title?: (data: OutputOf<Schema>) => string; check?: (data: OutputOf<Schema>) => void; group?: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey; priority?: (data: OutputOf<Schema>, metadata: Metadata) => number; debounce?: DebounceTimes & { key: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey; }; unique?: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey; schedule?: NoInfer<Schedule<InputOf<Schema>> & (Record<string, never> extends InputOf<Schema> ? unknown : { data: unknown; })> | undefined; later?: (data: OutputOf<Schema>, metadata: Metadata) => When | undefined; handle?: (data: OutputOf<Schema>, context: JobContext) => [ Column ] extends [ never ] ? Result : Promise<RowWith<Column>> | RowWith<Column>; on?: { [Name in keyof Results]: TypeHandler<OutputOf<Schema>, [ Column ] extends [ never ] ? Results[Name] : Promise<RowWith<Column>> | RowWith<Column>>; }; steps?: Readonly<Record<StepName, Step<OutputOf<Schema>, StepContext<NoInfer<StepName>>>>> & Steps; formerSteps?: Readonly<Record<string, string | null>>; store?: Store<ResultOf<Result, Results>>; storeMany?: StoreMany<ResultOf<Result, Results>>; onDelete?: (key: Readonly<OutputOf<Schema>>, context: JobContext) => unknown; storeDeletion?: (key: Readonly<OutputOf<Schema>>, context: StoreContext) => unknown; storeDead?: (data: OutputOf<Schema>, context: StoreDeadContext) => unknown; columns?: readonly Column[]; key?: readonly NoInfer<Column>[]; from?: From<InputOf<Schema>>; http?: Omit<HttpRoute, "data" | "isValidatedByKind">; }
  export {};
}
