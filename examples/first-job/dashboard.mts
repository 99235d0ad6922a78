import { defineKind, outcome, sendIn, startConsumer, startWeb, Type } from 'order-ingestion';

const greet = defineKind({
  name: 'greet',
  data: Type.Object({ name: Type.String() }),
  handle: ({ name }) => `Hello, ${name}!`,
});

const consumer = await startConsumer([greet], { databaseUrl: process.env.DATABASE_URL });
const id = await sendIn(consumer, greet, { name: 'Ada' });
const { result, error } = await outcome(consumer, id, { wait: '30s' });
console.log(result ?? error);
// #region dashboard
const dashboard = await startWeb([greet], { databaseUrl: process.env.DATABASE_URL });
console.log(dashboard.loginUrl);
// #endregion
