import Type from 'typebox';
import { runWeb } from '../../apis/web/process.ts';
import { runConsumer } from '../../consumer/process.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { InvalidMessageError } from '../../messages/failure.ts';
import { kindsOf } from '../../messages/message-kind.ts';

/** The only kind of message in the project of a user. Its destination has neither orders nor products. */
const reading = defineKind({
  name: 'reading',
  data: Type.Object({
    sensor: Type.String({ minLength: 1, examples: ['cellar'] }),
    celsius: Type.Number({ examples: [11.5] }),
  }),
  title: ({ sensor }) => sensor,
  handle: ({ sensor, celsius }) => {
    if (celsius < -273.15) throw new InvalidMessageError(`${celsius} °C is below absolute zero`);
    return { sensor, celsius };
  },
  table: 'readings',
  columns: ['sensor', 'celsius'],
  schema: new URL('own-kind.sql', import.meta.url),
  http: { path: '/readings', role: 'anyone', answer: 'Thank you' },
});

// The processes of this project. Only a storefront gets this setting.
const run = process.env.WEB_HTTP_PORT ? runWeb : runConsumer;
await run(process.env, kindsOf(reading));
