import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/define.ts';
import { ADDRESS_FILE, dataFolder } from '../runtime/data-folder.ts';
import { readEnvFile } from '../runtime/env-file.ts';
import { servicesOf } from '../local/layout.ts';
import { askWith } from './ask.ts';

const POSITIVE = 140;
const NEGATIVE = 60;

/** `make sample`: inserts orders through both APIs and publishes them. Throws a `UserError` if a request fails. */
export async function loadSample(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  const file = join(dataFolder(env), ADDRESS_FILE);
  const running = existsSync(file) ? readEnvFile(file).values : env;
  const neverFails = running.SIMULATED_FAILURES === 'off';
  const inserted = neverFails
    ? `inserted ${POSITIVE + NEGATIVE} orders without simulated failures (SIMULATED_FAILURES=off)`
    : `inserted ${POSITIVE} orders that will succeed and ${NEGATIVE} that will fail`;
  // Without the launcher (docker compose up), the APIs use the configured ports.
  const { systems } = servicesOf(config);
  const byPort = systems.map(({ name, api }) => [name, api.url(Number(env[api.variable] || api.port), '')]);
  const all = running === env ? byPort : (running.SOURCE_API_URLS ?? '').split(',').map((api) => api.split('='));
  const ask = askWith(running.SOURCE_API_TOKEN);
  const apis = all.filter(([system]) => systems.some(({ name }) => name === system));
  await Promise.all(
    apis.map(async ([system = '', url = '']) => {
      await ask('POST', `${url}/v0/insert-data`, { positive_inserts: POSITIVE, negative_inserts: NEGATIVE });
      console.log(`${system}: ${inserted}`);
      await ask('POST', `${url}/v0/process/run?wait=true`);
    }),
  );
  for (const [system = '', url = ''] of apis) {
    const state = JSON.stringify(await ask('GET', `${url}/v0/process`), undefined, 2);
    console.log(`\n${system}: GET ${url}/v0/process\n${state}`);
  }
  const atLast = neverFails
    ? 'All of them succeed at the first attempt.'
    : 'With the default retry delay of 10 s, the last one is dead-lettered after about 40 s.';
  console.log(`\nThe orders are published. ${atLast}`);
}
