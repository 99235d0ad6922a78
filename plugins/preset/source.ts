import type { SourceOrigin } from '../../apis/source/process.ts';
import type { Config } from '../../config/define.ts';
import { pluginSourceOf } from '../../messages/plugin.ts';
import { ORDER_SOURCE } from '../orders/plugin.ts';

/** Returns what a source publishes. A source that has no tables or is not in the config publishes orders. */
export const originOf = ({ sources, kinds }: Config, name: string): SourceOrigin =>
  sources[name]?.attached ?? pluginSourceOf(kinds) ?? ORDER_SOURCE;
