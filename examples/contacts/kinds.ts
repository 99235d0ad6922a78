import { defineKind, Ended, sleepFor, Type, waitFor, type WaitResult } from 'order-ingestion/client';

export const contact = defineKind({
  name: 'contact',
  data: Type.Object({ email: Type.String() }),
  lane: { concurrency: 10 },
  handle: ({ email }) => ({ email: email.toLowerCase() }),
  table: 'contacts',
  columns: ['email'],
  schema: new URL('contacts.sql', import.meta.url),
});

// #region approval
export const approval = defineKind({
  name: 'approval',
  data: Type.Object({ by: Type.String() }),
  keep: { result: '7d' },
  lane: { concurrency: 10 },
  handle: ({ by }) => by,
});
// #endregion

// #region upload
export const upload = defineKind({
  name: 'upload',
  data: Type.Object({ id: Type.String(), emails: Type.Array(Type.String()) }),
  keep: { result: '7d' },
  lane: { concurrency: 10 },
  steps: {
    review: ({ id }) => waitFor([{ kind: approval, key: id }], { timeout: '3d' }),
    rest: (_, { results }) => {
      const [answer] = (results.review as WaitResult).outcomes;
      return answer?.state === 'stored' ? sleepFor('1h') : new Ended({ status: 'not approved' });
    },
    split: ({ emails }, { send }) => {
      const children = emails.map((email) => send(contact, { email }));
      return waitFor(children, { timeout: '1d', onDead: 'pass' });
    },
    finish: (_, { results }) => {
      const { outcomes } = results.split as WaitResult;
      return { imported: outcomes.filter(({ state }) => state === 'stored').length };
    },
  },
});
// #endregion
