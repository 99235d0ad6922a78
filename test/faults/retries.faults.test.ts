// Kills consumers and the broker while they retry another program's messages, and counts the deliveries at its service.
import { expect, onTestFinished, test } from 'vitest';
import type { MessageDetails } from '../../apis/web/messages/details.ts';
import { createDatabase } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { privateRabbitmq } from '../harness/private-services.ts';
import { call, createSystem } from '../harness/system.ts';
import { isWhole, seed } from './form.ts';
import { createRandom, seedFor } from './random.ts';
import { drawWave } from './retries/plan.ts';
import { type Served, startService } from './retries/service.ts';
import { excesses, type Flagged, type Letter, losses, needlessDoubts } from './retries/verdict.ts';
import { groundsHere } from './transports.ts';

/** Each kill meets a wave of this many new messages. */
const WAVE = isWhole ? 400 : 120;
/** `killed` is a number of consumers. */
const KILLS = [
  { killed: 1, killsBroker: false },
  { killed: 2, killsBroker: false },
  { killed: 0, killsBroker: true },
  { killed: 2, killsBroker: true },
];
const SETTINGS = { LEASE_TIME: '5s', OUTAGE_HOLD: '5s', DESK_SESSION_TTL: '1h' };

/** A late death overwrites an unknown fate, so a trigger keeps a record of it. */
const NOTE_UNKNOWN = `
  create table public.ever_unknown (message_id uuid, why text);
  create function public.note_unknown() returns trigger language plpgsql as $$
    begin insert into public.ever_unknown values (new.message_id, new.why); return null; end $$;
  create trigger note_unknown after insert or update on ingestion.letter_sends
    for each row when (new.state = 'unknown') execute function public.note_unknown()`;

const LETTERS = `
  select message_id as id, substring(title from '\\S+$') as name, state, m.cycle, error_message as error,
         (select coalesce(sum(repeats), 0)::int from ingestion.letter_sends where message_id = m.message_id) as repeats,
         array(select why from public.ever_unknown where message_id = m.message_id) as doubts,
         exists (select from ingestion.letter_sends where (message_id, cycle, state) = (m.message_id, m.cycle, 'unknown')) as "isUnknown"
    from ingestion.messages m`;

function expectNone<L extends Letter>(
  find: (message: Served, letters: readonly L[]) => string[],
  messages: readonly Served[],
  all: readonly L[],
): void {
  const found = messages.flatMap((message) => {
    const letters = all.filter(({ name }) => name === message.name);
    return find(message, letters).map((fault) => `${fault}: ${JSON.stringify({ ...message, letters })}`);
  });
  expect(found.length, found.slice(0, 20).join('\n')).toBe(0);
}

for (const { title, broker } of groundsHere().filter(({ transport }) => transport === 'ttl'))
  test.skipIf(!broker)(
    `${title}, retries lose nothing, and show each repeated send, if consumers and the broker are killed: FAULT_SEED=${seed}`,
    async () => {
      if (!broker) return;
      const random = createRandom(seedFor(seed, 'retries'));
      const [rabbitmq, database] = await Promise.all([privateRabbitmq(broker.serverDir), createDatabase()]);
      const urls = { rabbitmq: rabbitmq.url, management: rabbitmq.managementUrl, redis: '', sources: [] };
      const system = createSystem(
        { ...urls, endput: database.url, attemptLog: database.url },
        SETTINGS,
        'test/faults/retries',
      );
      const service = await startService(rabbitmq.url);
      onTestFinished(async ({ task }) => {
        if (task.result?.state === 'fail') process.stderr.write(`${system.logs()}\n`);
        await Promise.all([system.stop(), service.stop()]);
        await Promise.all([rabbitmq.remove(), database.drop()]);
      });
      const [web, ...consumers] = await Promise.all([
        system.startStorefront(),
        system.startConsumer(),
        system.startConsumer(),
      ]);

      await system.endput(NOTE_UNKNOWN);
      const { token } = await logIn(web);
      const get = async <T>(path: string) => (await call(web, 'GET', path, undefined, token)).body as T;

      const untilNothingIsLost = () =>
        eventually(async () => {
          const letters = await system.endput<Letter>(LETTERS);
          expectNone(losses, service.messages(), letters);
          const repeated = letters.reduce((sum, { repeats }) => sum + repeats, 0);
          const counts = { messages: letters.length, waiting: 0, unaccounted: 0, ...(repeated > 0 && { repeated }) };
          expect(await get('/v0/balance')).toMatchObject({
            sources: [{ received: { ...counts, queues: [{ backlog: 0 }] } }],
          });
          return letters;
        });

      let wave = 0;
      for (const sort of ['retry', 'first delivery'] as const)
        for (const { killed, killsBroker } of KILLS) {
          const nth = sort === 'retry' ? random.between(1, WAVE / 2) : random.between(WAVE / 2, WAVE);
          await service.publishUntil(drawWave(random, (wave += 1), WAVE, killsBroker), nth, sort);
          const victims = [...consumers.splice(0, killed), ...(killsBroker ? [rabbitmq] : [])];
          // A kill first looks for child processes, and the sends would end in that time.
          for (const victim of victims) victim.pause();
          await Promise.all(victims.map((victim) => victim.kill()));
          await rabbitmq.start();
          consumers.push(...(await Promise.all(Array.from({ length: killed }, () => system.startConsumer()))));
          await untilNothingIsLost();
        }

      const letters: Flagged[] = [];
      for (const letter of await untilNothingIsLost()) {
        const { timeline } = await get<MessageDetails>(`/v0/messages/${letter.id}`);
        letters.push({ ...letter, flagged: timeline.filter(({ repeated }) => repeated).map(({ cycle }) => cycle) });
      }
      expectNone(excesses, service.messages(), letters);
      expectNone(needlessDoubts, service.messages(), letters);
      process.stderr.write(`${letters.filter(({ isUnknown }) => isUnknown).length} letters have an unknown fate.\n`);
      expect(
        letters.some(({ repeats }) => repeats > 0),
        'no kill has interrupted a send',
      ).toBe(true);
    },
  );
