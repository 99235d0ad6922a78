// The exports of 'order-ingestion/testing'.
export type { SqlClient } from '../db/foreign-client.ts';
export type { TestDouble, TestServices } from './doubles.ts';
export type { OpenTestWait, TestOutcome, TestQuery } from './outcome.ts';
export { sentIn, type SentJob } from './sent-in.ts';
export { startForTest, type TestOptions, type TestSystem, untilWaiting } from './start-for-test.ts';
export { type LogLine, type Tried, type TriedFollowUp, tryKind, type TryOptions } from './try-kind.ts';
export type { TestClient } from './try-store.ts';
export type { TestWait, TestWaitEnd } from './try-wait.ts';
export type * from '../plugins/preset/inferred/configs.ts';
export type * from '../plugins/preset/inferred/kinds.ts';
