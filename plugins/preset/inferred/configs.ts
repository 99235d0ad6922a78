// The types that the compiler may infer from configs, and from the functions that take one. See `kinds.ts`.
export type { OfTable } from '../../../apis/verify/command.ts';
export type { DatabaseOptions } from '../../../config/database.ts';
export type { DatabasePassword } from '../../../runtime/database-passwords.ts';
export type { Config, Program } from '../../../config/define.ts';
export type { Settings } from '../../../config/settings.ts';
export type { Around, AroundJob } from '../../../messages/around.ts';
export type { ConfiguredChannel } from '../../../messages/channels.ts';
export type { ReturnTo } from '../../../messages/from.ts';
export type { GroupHold } from '../../../messages/group-hold.ts';
export type { Mask } from '../../../messages/hide.ts';
export type { DeadAttempt, Listener } from '../../../messages/listener.ts';
export type { AttachedTable } from '../../../messages/message-kind.ts';
export type {
  Attempt,
  Content,
  DeadLetterReason,
  Deletion,
  FollowUp,
  KeptMessage,
  Message,
  MessageBase,
  Outcome,
  Placement,
  Version,
} from '../../../messages/message.ts';
export type { StartServices } from '../../../messages/services.ts';
export type {
  ConfiguredSource,
  ConfiguredTables,
  CopyOptions,
  SourceTable,
  TablePattern,
} from '../../../messages/source-table.ts';
export type { Progress } from '../../../messages/steps.ts';
export type { TeamOptions, Teams } from '../../../messages/teams.ts';
export type { ConsumerHandle } from '../../../runtime/embedded.ts';
export type { Address } from '../../../runtime/lifecycle.ts';
export type { HostLogger } from '../../../runtime/logger.ts';
