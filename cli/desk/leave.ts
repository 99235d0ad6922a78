// Implements `desk --give-back` and `desk --remove-queues`.
import { createInterface } from 'node:readline/promises';
import { isTiedToBroker } from '../../db/destination/recovery/pairing.ts';
import { giveLettersBack, type Return } from '../../desk/give-back/give-back.ts';
import { removeOwnQueues } from '../../desk/give-back/leaving.ts';
import { withDatabase } from '../../desk/plan/look.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { databaseIn } from './run.ts';
import { settingsIn } from './settings.ts';
import { number, plain } from '../api-client/text.ts';
import { print } from '../output.ts';

const totalOf = (returns: readonly Return[]) => returns.reduce((sum, { letters }) => sum + letters, 0);
function lineOf({ queue, letters, refusal, warning }: Return): string {
  const remark = refusal === undefined ? warning : `these stay here, because ${refusal}`;
  return plain(`${number(letters).padStart(9)}  ${queue}${remark === undefined ? '' : `: ${remark}`}`);
}

/** Resolves with the exit code. */
export async function giveBack(
  env: NodeJS.ProcessEnv,
  { queue, virtualHosts }: { queue: string | undefined; virtualHosts: readonly string[] | undefined },
  isConfirmed: boolean,
): Promise<number> {
  let total = 0;
  async function confirm(returns: readonly Return[], place: string, unknownFates: number): Promise<boolean> {
    total = totalOf(returns);
    if (queue !== undefined && returns.length === 0)
      throw new ConfigurationError(
        `We hold no letters that we took from queue ${plain(queue)}. Name its dead-letter queue. Without --queue, the command lists those before it asks`,
      );
    print([`Dead and retrying letters: ${number(total)}`, ...returns.map(lineOf)].join('\n'));
    if (returns.every(({ refusal }) => refusal !== undefined)) return true;
    print(`They go to ${plain(place)}.`);
    if (unknownFates > 0)
      print(
        `The fate of ${number(unknownFates)} of them is unknown, so their services may have processed them already. To check them, run the desk, and: order-ingestion dead-letters list --fate unknown`,
      );
    if (isConfirmed) return true;
    if (!process.stdin.isTTY)
      throw new ConfigurationError('Nothing was changed. To give them back without a question, add --yes');
    const terminal = createInterface({ input: process.stdin, output: process.stdout });
    return /^y(es)?$/i.test((await terminal.question('Give them back? [y/N] ').finally(() => terminal.close())).trim());
  }
  const databaseUrl = await databaseIn(env);
  const given = await giveLettersBack(settingsIn(env), { databaseUrl, virtualHosts, queue, confirm });
  if (!given) {
    print('Nothing was changed.');
    return 1;
  }
  const { left, remnants } = given;
  print(
    [
      `Given back: ${number(total - totalOf(left))}`,
      ...left.map(lineOf),
      ...remnants.map((text) => `${plain(text)}.`),
    ].join('\n'),
  );
  if (queue === undefined && (await withDatabase(databaseUrl, 'desk: checking', isTiedToBroker)))
    print('This desk has also declared queues. To delete them, run: order-ingestion desk --remove-queues');
  return left.length === 0 ? 0 : 1;
}

export async function removeQueues(env: NodeJS.ProcessEnv): Promise<void> {
  const removed = await removeOwnQueues(settingsIn(env), await databaseIn(env));
  print(
    removed.length === 0
      ? 'This desk has declared no queues.'
      : `Deleted ${plain(removed.join(', '))}. The desk now runs without them.`,
  );
}
