import type { SourceOrigin } from '../../apis/source/process.ts';
import type { Config } from '../../config/define.ts';
import { pluginSourceOf } from '../../messages/plugin.ts';
import { ORDER_SOURCE } from '../orders/plugin.ts';

/** Returns what a source publishes. One that has no tables, or that the config does not name, has always been a source of orders. */
export const originOf = ({ sources, kinds }: Config, name: string): SourceOrigin =>
  sources[name]?.attached ?? pluginSourceOf(kinds) ?? ORDER_SOURCE;
