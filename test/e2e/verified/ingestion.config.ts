import { randomUUID } from 'node:crypto';
import { copyOf, defineConfig, defineKind, Type } from 'order-ingestion';

const reminder = defineKind({
  name: 'reminder',
  data: Type.Object({ email: Type.String() }),
  title: ({ email }) => email,
  handle: ({ email }) => ({ address: email.toUpperCase() }),
  table: 'sent',
  columns: ['address'],
});

/** Each run of its handler stores another `run`. */
const search = defineKind({
  name: 'search',
  data: Type.Object({ team: Type.Integer(), login: Type.String() }),
  title: ({ login }) => login,
  handle: ({ team, login }) => ({ entry: `${team}/${login}`, run: randomUUID() }),
  table: 'indexed',
  columns: ['entry', 'run'],
});

const maskedUsers = copyOf({
  except: ['password'],
  where: 'not is_test',
  map: (row) => {
    if (process.env.BREAK_MAP || row.email === 'unmappable') throw new RangeError('cannot mask');
    return { ...row, email: `${row.email?.slice(0, 1) ?? ''}***`, salary: '0' };
  },
});

/** The project of `verify.e2e.test.ts`. */
export default defineConfig({
  sources: {
    shop: {
      url: process.env.SHOP_DATABASE_URL,
      tables: {
        'public.items': { kind: copyOf({ columns: ['name', 'price', 'Details'] }), deletes: 'follow' },
        'public.notes': { kind: copyOf({ columns: ['body'] }), deletes: 'keep' },
        'public.reminders': { kind: reminder, deletes: 'follow' },
        'public.users': [
          { kind: maskedUsers, deletes: 'follow' },
          { kind: search, except: ['password'] },
        ],
        'public.tag*': { kind: copyOf({ create: true, where: 'id > 1' }), deletes: 'follow' },
      },
    },
  },
});
