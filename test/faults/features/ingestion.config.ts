// The project of `../features.faults.test.ts`, which passes the kinds that it has drawn.
import { copyOf, defineConfig } from 'order-ingestion';
import { burst, debouncedBurst } from './burst-kinds.ts';
import { collector } from './collector.ts';
import { kindOf } from './kinds.ts';
import { mirror } from './mirror.ts';
import type { KindPlan } from './options.ts';
import { beat, tick } from './tick.ts';
import type { Version } from './versions.ts';

const broker = process.env.DRAWN_BROKER !== 'false';
const version = (process.env.DRAWN_VERSION ?? 'old') as Version;
const plans = JSON.parse(process.env.DRAWN_KINDS ?? '[]') as KindPlan[];
const drawn = (version === 'new' ? plans.toReversed() : plans).map((plan) => kindOf(plan, broker, version));
/** It has to keep its lane. If other kinds named `primary`, the first place would ask to share that lane with them. */
const isTickFirst = version === 'new' && !plans.some(({ lane }) => lane === 'primary');
const fixed = [collector, beat, burst, debouncedBurst];

export default defineConfig({
  broker,
  kinds: isTickFirst ? [tick, ...fixed, ...drawn] : [...drawn, ...fixed, tick],
  ...(broker && {
    sources: {
      shop: {
        url: process.env.SOURCE_DATABASE_URL,
        tables: { 'public.items': [{ kind: copyOf({ create: true }), deletes: 'follow' }, { kind: mirror }] },
      },
    },
  }),
});
