import { type Collector, createExporter } from '../runtime/tracing.ts';
import { explainConnectionError } from './connection-errors.ts';
import { targetOf } from '../runtime/connection-errors.ts';
import type { Report } from './finding.ts';

const TIMEOUT = 5_000;

/** Checks the trace collector by exporting an empty batch. */
export async function checkCollector(
  report: Report,
  env: NodeJS.ProcessEnv,
  { setting, url, warnings }: Collector,
): Promise<void> {
  for (const warning of warnings) report.warning('settings', warning);
  if (url === '') return;
  const target = targetOf(env, setting, url, url.startsWith('https') ? 443 : 80);
  const exporter = await createExporter(env, TIMEOUT);
  const error = await new Promise<Error | undefined>((resolve) =>
    exporter.export([], (result) => resolve(result.error)),
  );
  await exporter.shutdown();
  if (!error) report.ok('connection', `${target.address} accepts traces`);
  else if ('code' in error && (error.code === 401 || error.code === 403))
    report.problem('login', `${target.address} refuses the login: correct the key in OTEL_EXPORTER_OTLP_HEADERS`);
  else
    report.problem(
      'connection',
      `${explainConnectionError(error, target)}. It must accept OTLP over HTTP, usually on port 4318`,
    );
}
