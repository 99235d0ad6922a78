import { defineKind, Type } from 'order-ingestion/client';
import { mail } from './mail.ts';

const data = Type.Object({
  accountId: Type.String({ minLength: 1 }),
  event: Type.Enum(['created', 'updated', 'closed']),
  email: Type.String(),
  plan: Type.Optional(Type.String()),
});

// #region kind
export const account = defineKind({
  name: 'account',
  data,
  // The events of one account take effect one at a time, in the order in which they were accepted.
  group: (event) => event.accountId,
  ordered: true,
  lane: { concurrency: 10 },
  store: async ({ accountId, event, email, plan = 'free' }, { client, send }) => {
    await client.query(
      'insert into account_plans values ($1, $2) on conflict (account) do update set plan = excluded.plan',
      [accountId, event === 'closed' ? null : plan],
    );
    if (event !== 'created') return;
    // These messages are committed together with the row.
    send(mail, { to: email, subject: 'Welcome' });
    send(mail, { to: email, subject: 'How is it going?' }, { delay: '3d', key: `check-in:${accountId}` });
  },
  migrations: new URL('migrations/', import.meta.url),
});
// #endregion
