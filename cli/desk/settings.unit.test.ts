import { expect, test } from 'vitest';
import { SETTINGS, settingsIn } from './settings.ts';

test("the desk's default applies if an empty prefixed variable overrides the plain one", () => {
  const env = {
    RABBITMQ_PREFIX: 'own.',
    INGESTION_RABBITMQ_PREFIX: '',
    KAFKA_URL: 'own:9092',
    INGESTION_KAFKA_URL: '',
  };
  expect(settingsIn(env)).toEqual(SETTINGS);
});
