import { expect, test } from 'vitest';
import { type ChangeOptions, changeLetters } from './changes.ts';
import { serveRequests } from './client.fixture.ts';
import { runAction } from './terminal.fixture.ts';

async function redrive(options: ChangeOptions, status: number, answer: object) {
  const url = await serveRequests((_, response) => response.writeHead(status).end(JSON.stringify(answer)));
  return runAction(url, (terminal) => changeLetters(terminal, 'redrive', [], options));
}

test('a dry run prints the candidates as flags that a shell accepts', async () => {
  const refusals = [{ reason: 'its queue is unclear', candidates: ['billing', 'old; mail'], count: 2 }];
  const { text } = await redrive({ dryRun: true }, 200, { count: 2, kinds: [], sources: [], causes: [], refusals });
  expect(text).toContain(`add --to billing or --to 'old; mail'\n`);
});
