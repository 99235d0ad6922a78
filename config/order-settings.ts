// Settings used only by orders and the shop.
import Type from 'typebox';
import { SIZE_PATTERN } from '../runtime/configuration.ts';
import { duration, port, url } from '../runtime/setting-schemas.ts';

export const orderSourceSettings = {
  REDIS_URL: url(
    'redis://127.0.0.1:6379',
    'rediss?',
    'The Redis server that stores the lease of a run and the last published order.',
  ),
  SIMULATED_FAILURES: Type.Enum(['on', 'off'], {
    default: 'on',
    description: 'on makes some attempts fail, as a demonstration. off lets every order succeed at its first attempt.',
  }),
  RUN_LEASE: duration(
    '10s',
    '1s',
    '1h',
    'How long a run whose process has crashed prevents another run from starting.',
  ),
  IMPORT_KEY_TTL: duration('24h', '1m', '8760h', 'How long the Idempotency-Key and the result of an import are kept.'),
  UPLOAD_SPACE: Type.String({
    default: '',
    pattern: `^(${SIZE_PATTERN})?$`,
    description:
      'The most disk space that uploaded files may take together until they are imported, such as 500M or 2Gi. If it is empty, there is no limit.',
  }),
};

/** These ports bind to 127.0.0.1. Use 0 to pick a free port. */
export const orderLauncherSettings = {
  DB1_PORT: port(5432, 'PostgreSQL of source system_1.'),
  DB2_PORT: port(5433, 'PostgreSQL of source system_2.'),
  REDIS_PORT: port(6379, 'Redis.'),
  API_SYSTEM_1_PORT: port(8001, 'API of source system_1.'),
  API_SYSTEM_2_PORT: port(8002, 'API of source system_2.'),
  STOREFRONT_PORTS: Type.String({
    default: '8000-8009',
    pattern: '^[0-9]{1,5}-[0-9]{1,5}$',
    description: 'Port range for several storefronts. Only used with Docker and docker-compose.storefronts.yml.',
  }),
};

export const shopSettings = {
  PAYMENT_URL: url(
    'http://127.0.0.1:8090/payments',
    'https?',
    'The payment provider for purchases. If this is not set, make start_with_logs runs and uses the one in demo/payment-provider.',
  ),
  PAYMENT_PORT: port(8090, 'Payment provider for demonstration purchases.'),
};

/** The type `Settings` cannot depend on a config's plugins, so every config may set these. */
export const ORDER_SETTINGS = { ...orderSourceSettings, ...orderLauncherSettings, ...shopSettings };
