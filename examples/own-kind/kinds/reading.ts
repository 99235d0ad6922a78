import { defineKind, InvalidMessageError, Type } from 'order-ingestion/client';

/** Sensor readings. */
export const reading = defineKind({
  name: 'reading',
  data: Type.Object({
    sensor: Type.String({ minLength: 1 }),
    celsius: Type.Number(),
    at: Type.String({ format: 'date-time' }),
  }),
  title: ({ sensor }) => sensor,
  // How many handlers each consumer runs at the same time.
  lane: { concurrency: 10 },
  handle: ({ sensor, celsius, at }) => {
    // Another attempt would not help, so the message becomes a dead letter immediately. Any other error is one failed attempt.
    if (celsius < -273.15) {
      throw new InvalidMessageError(`${celsius} °C is below absolute zero`);
    }
    return { sensor, celsius, measured_at: at };
  },
  table: 'readings',
  columns: ['sensor', 'celsius', 'measured_at'],
  schema: new URL('reading.sql', import.meta.url),
  http: { path: '/readings', role: 'sender', answer: 'Thank you' },
});
