// The defaults of `startConsumer` and `startWeb` when they get a list of kinds instead of a config.
import type { Config } from '../../config/define.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { defineConfig } from './config.ts';

export const isList = (given: Config | readonly AnyKind[]): given is readonly AnyKind[] => Array.isArray(given);

export const configOfList = (kinds: readonly AnyKind[]): Config =>
  defineConfig({
    kinds,
    broker: false,
    keep: { data: '7d', result: '7d' },
    // The application may use port 8000 itself, and the dashboard's login link changes with each start anyway.
    settings: { LOG_LEVEL: 'warn', WEB_HTTP_PORT: 0 },
  });
