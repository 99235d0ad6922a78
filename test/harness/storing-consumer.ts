import { defineConfig, defineKind, runConsumer, Type } from 'order-ingestion';

/** Adds to a balance, which is not idempotent. Every tenth deposit fails twice after it has written, and a negative one always does. */
const deposit = defineKind({
  name: 'deposit',
  data: Type.Object({ n: Type.Integer() }),
  async store({ n }, { client, attempt }) {
    await client.query('update accounts set balance = balance + 10 where id = $1', [Math.abs(n) % 20]);
    await client.query('insert into entries values ($1)', [n]);
    if (n < 0 || (n % 10 === 0 && attempt < 3)) throw new Error('the bank is closed');
  },
});

await runConsumer(process.env, defineConfig({ kinds: [deposit] }));
