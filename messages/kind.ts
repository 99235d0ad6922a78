// Clones of release 1.0.0 import this path.
export { defineKind } from './define-kind.ts';
export * from './message-kind.ts';
