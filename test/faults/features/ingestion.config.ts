// The project of `../features.faults.test.ts`, which passes the kinds that it has drawn.
import { copyOf, defineConfig } from 'order-ingestion';
import { kindOf } from './kinds.ts';
import { mirror } from './mirror.ts';
import type { KindPlan } from './options.ts';
import { tick } from './tick.ts';

const broker = process.env.DRAWN_BROKER !== 'false';

export default defineConfig({
  broker,
  kinds: [...(JSON.parse(process.env.DRAWN_KINDS ?? '[]') as KindPlan[]).map((plan) => kindOf(plan, broker)), tick],
  ...(broker && {
    sources: {
      shop: {
        url: process.env.SOURCE_DATABASE_URL,
        tables: { 'public.items': [{ kind: copyOf({ create: true }), deletes: 'follow' }, { kind: mirror }] },
      },
    },
  }),
});
