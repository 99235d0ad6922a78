// Kept for users who cloned the repository at release 1.0.0, whose code imports this path.
export { defineKind } from './define-kind.ts';
export * from './message-kind.ts';
