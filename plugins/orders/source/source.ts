import type { OpenSource } from '../../../apis/source/source.ts';
import { watchTables } from '../../../tables/read/watch.ts';
import { parseDuration, readConfiguration } from '../../../runtime/configuration.ts';
import { createImports } from '../import/import.ts';
import { ORDER_TYPE } from '../message.ts';
import { orderSourceSettings } from '../../../config/order-settings.ts';
import { ordersApi } from './api.ts';
import { leaseWithCursor } from './cursor.ts';
import { openOrders, ordersInlet } from './inlet.ts';
import { connectToRedis, createRunLease } from './lease.ts';
import { createOrderMetrics } from './metrics.ts';
import { migrateSource } from './store.ts';

/** A source that owns an orders table, supports file imports, and keeps its cursor and lease in Redis. */
export const ordersSource: OpenSource = (context) => {
  const { system, pool, lanes, migrates, registry, closers, logger } = context;
  const settings = { ...context.settings, ...readConfiguration(orderSourceSettings, context.env) };
  const connection = connectToRedis(settings.REDIS_URL, system, logger);
  closers.push('Redis', () => connection.disconnect());
  const leaseDuration = parseDuration(settings.RUN_LEASE);
  const redis = createRunLease(connection, system, leaseDuration);

  if (!context.env.SIMULATED_FAILURES)
    logger.warn('most orders fail on purpose, because SIMULATED_FAILURES is not set. Set it to off for real orders');
  const simulation = { enabled: settings.SIMULATED_FAILURES === 'on', maxAttempts: settings.MAX_ATTEMPTS };
  const watch = watchTables({ ...context, open: () => openOrders(pool, { system, simulation }) });
  const metrics = createOrderMetrics(registry);
  const imports = createImports({
    pool,
    metrics,
    keepKeys: parseDuration(settings.IMPORT_KEY_TTL),
    uploadSpace: settings.UPLOAD_SPACE,
  });
  return {
    inlet: ordersInlet(context, watch, redis),
    openTables: watch.open,
    usedLanes: [lanes.of(ORDER_TYPE)],
    prepare: () => migrateSource(settings.SOURCE_DATABASE_URL, logger, migrates),
    isContinuous: false,
    interval: 1_000,
    lease: leaseWithCursor(redis, pool, leaseDuration),
    api: ordersApi({ imports, redis, metrics }),
    stop: () => imports.stop(),
  };
};
