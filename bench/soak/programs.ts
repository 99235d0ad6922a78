/** The processes of the soak run. The number of a message decides its fate, so that `main.ts` knows what has to be stored. */
import { copyOf, defineConfig, defineKind, runConsumer, runSource, runWeb, TransientError, Type } from '../../index.ts';
import type { AttemptContext, HandlerContext } from '../../messages/steps.ts';
import { fateOf, GROUPS, hasFollowUp } from './plan.ts';

const { env } = process;

const numbered = (name: string) => ({
  name,
  data: Type.Object({ n: Type.Integer() }),
  title: ({ n }: { n: number }) => String(n),
  retries: { attempts: 2, delays: ['200ms'] },
  table: 'effects',
  columns: ['kind', 'n'] as const,
});

/** A redrive begins a new cycle, so only the first one can fail. */
async function mayFail(n: number, { attempt, messageId, query }: AttemptContext): Promise<void> {
  const fate = fateOf(n);
  if (fate === 'stored' || (fate === 'retried' && attempt > 1)) return;
  const redriven = await query('select from ingestion.messages where message_id = $1 and cycle > 0', [messageId]);
  if (redriven.length === 0) throw new TransientError(`to be ${fate}`);
}

const followUp = defineKind({ ...numbered('follow_up'), handle: ({ n }) => ({ kind: 'follow_up', n }) });
const failing = (name: string) => ({
  ...numbered(name),
  async handle({ n }: { n: number }, context: HandlerContext) {
    await mayFail(n, context);
    if (name === 'plain' && hasFollowUp(n)) context.send(followUp, { n });
    return { kind: name, n };
  },
});

const config = defineConfig({
  kinds: [
    defineKind(failing('plain')),
    defineKind({ ...failing('request'), http: { path: '/requests', role: 'anyone' } }),
    defineKind({ ...failing('ordered'), group: ({ n }) => n % GROUPS, ordered: true }),
    followUp,
  ],
  sources: {
    shop: {
      url: env.SOURCE_DATABASE_URL,
      tables: { 'public.carts': { kind: copyOf({ create: true }), deletes: 'follow' } },
    },
  },
  keep: { stored: env.SOAK_KEEP, discarded: env.SOAK_KEEP },
});

const [role] = process.argv.slice(2);
await (role === 'source' ? runSource : role === 'web' ? runWeb : runConsumer)(env, config);
