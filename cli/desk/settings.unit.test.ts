import { expect, test } from 'vitest';
import { SETTINGS, settingsIn } from './settings.ts';

test("an empty prefixed variable hides the plain one, and the desk's own defaults apply", () => {
  const env = {
    RABBITMQ_PREFIX: 'own.',
    INGESTION_RABBITMQ_PREFIX: '',
    KAFKA_URL: 'own:9092',
    INGESTION_KAFKA_URL: '',
  };
  expect(settingsIn(env)).toEqual(SETTINGS);
});
