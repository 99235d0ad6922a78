// The project of `../features.faults.test.ts`, which passes the kinds that it has drawn.
import { copyOf, defineConfig } from 'order-ingestion';
import { kindOf } from './kinds.ts';
import { mirror } from './mirror.ts';
import type { KindPlan } from './options.ts';
import { tick } from './tick.ts';

export default defineConfig({
  kinds: [...(JSON.parse(process.env.DRAWN_KINDS ?? '[]') as KindPlan[]).map(kindOf), tick],
  sources: {
    shop: {
      url: process.env.SOURCE_DATABASE_URL,
      tables: { 'public.items': [{ kind: copyOf({ create: true }), deletes: 'follow' }, { kind: mirror }] },
    },
  },
});
