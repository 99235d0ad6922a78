import { migrateAtStart } from '../../tables/capture/migrations/at-start.ts';
import { createUpdater, OUTDATED } from '../../tables/capture/updates.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { ConfiguredTables } from '../../messages/source-table.ts';
import type { SourceContext } from '../../tables/read/inlet.ts';
import { outboxInlet } from '../../tables/read/outbox-inlet.ts';
import { registerRows } from './routes/rows.ts';
import type { OwnApi, Source } from './source.ts';
import { tablesInlet } from '../../tables/read/tables-inlet.ts';
import { openTables } from '../../tables/read/tables.ts';
import { watchTables } from '../../tables/read/watch.ts';

export const ATTACHED_API: OwnApi = {
  description: 'Publishes the rows of attached tables to RabbitMQ, whenever they are inserted, changed or deleted.',
  tags: [],
  routes: registerRows,
};

/** Creates a source for an application's tables and outbox. For tables that match a pattern in the config, it adds entries to `kinds`. */
export function attachedSource(context: SourceContext, configured: ConfiguredTables, kinds?: Kinds): Source {
  const { system, pool, lanes, migrates, logger } = context;
  const given = { ...configured, system, kinds, claims: true, attaching: migrates ? { pool, logger } : undefined };
  const update = createUpdater(context);
  const warned = new Set<string>();
  const onProgress = (opened: number, total: number) => logger.info(`opened ${opened} of ${total} tables`);
  const watch = watchTables({
    ...context,
    async open(unchanged) {
      const outdated = (await update(unchanged.map(({ shape }) => shape.name))) ? OUTDATED : undefined;
      const opened = await openTables(pool, { ...given, unchanged, onProgress });
      for (const warning of opened.warnings ?? []) {
        if (!warned.has(warning)) logger.warn(warning);
        warned.add(warning);
      }
      return { ...opened, outdated };
    },
  });
  return {
    inlet: tablesInlet(context, watch, outboxInlet(context)),
    openTables: watch.open,
    // The outbox can contain any kind of message, so every lane is needed.
    usedLanes: [...lanes.all.keys()],
    prepare: () => migrateAtStart(context).then(watch.open),
    isContinuous: true,
    interval: 250,
    busyInterval: 20,
    api: ATTACHED_API,
  };
}
