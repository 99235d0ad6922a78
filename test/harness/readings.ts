import Type from 'typebox';
import { runWeb } from '../../apis/web/process.ts';
import { runConsumer } from '../../consumer/process.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { kindsOf } from '../../messages/message-kind.ts';

/** Sensor readings, for which the user has a table. */
const reading = defineKind({
  name: 'reading',
  data: Type.Object({ sensor: Type.String(), celsius: Type.Number() }),
  title: ({ sensor }) => sensor,
  handle: (data) => data,
  table: 'readings',
  columns: ['sensor', 'celsius'],
  http: { path: '/readings', role: 'anyone', answer: 'Thank you' },
});

// Runs a consumer, or a storefront with READINGS=storefront.
const run = process.env.READINGS === 'storefront' ? runWeb : runConsumer;
await run(process.env, kindsOf(reading));
