import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../../../test/harness/eventually.ts';
import { installedBroker } from '../../../../test/harness/vhosts.ts';
import { startSystem } from '../system.fixture.ts';

const TASKS = `
import os
from celery import Celery
from kombu import Exchange, Queue

app = Celery(broker=os.environ['BROKER'])
dead = {'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'brief.dlq'}
app.conf.update(
    task_queues=[Queue('worker', Exchange('jobs', 'topic'), 'invoice.*', queue_arguments=dead)],
    task_default_queue='worker',
    task_acks_late=True,
    task_acks_on_failure_or_timeout=False,
    worker_enable_remote_control=False,
    broker_transport_options={'confirm_publish': True},
)

@app.task(bind=True, max_retries=2)
def charge(self):
    works = self.request.retries == 2 and os.path.exists('fixed')
    with open('runs', 'a') as runs:
        runs.write('done' if works else str(self.request.retries))
    if not works:
        raise self.retry(countdown=0)
`;

const hasPip = spawnSync('python3', ['-m', 'pip', '--version']).status === 0;
const skipped = hasPip ? '' : ' (skipped: python3 with pip is not installed)';

test.skipIf(!hasPip)(`a Celery task gets all its retries after each redrive${skipped}`, async () => {
  const cwd = await mkdtemp(join(tmpdir(), 'celery-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const system = await startSystem(installedBroker());
  onTestFinished(() => system.stop());
  const options = { cwd, env: { ...process.env, BROKER: system.env.RABBITMQ_URL, PYTHONWARNINGS: 'ignore' } };
  const python = (...args: string[]) => promisify(execFile)('python3', args, options);
  await python('-m', 'pip', 'install', '--quiet', '--no-compile', '--target', '.', 'celery>=5.5,<5.8');
  await writeFile(join(cwd, 'tasks.py'), TASKS);
  await python('-c', `import tasks; tasks.charge.apply_async(routing_key='invoice.charge')`);
  const flags = ['--pool=solo', '--loglevel=critical', '--without-mingle', '--without-gossip', '--without-heartbeat'];
  const worker = spawn('python3', ['-m', 'celery', '--quiet', '--app=tasks', 'worker', ...flags], {
    ...options,
    stdio: 'inherit',
  });
  const exit = once(worker, 'exit');
  onTestFinished(async () => {
    worker.kill('SIGKILL');
    await exit;
  });

  await system.untilLetters('worker', [{ state: 'dead', cycle: 0 }]);
  await system.redrive('worker');
  await system.untilLetters('worker', [{ state: 'dead', cycle: 1 }]);
  await writeFile(join(cwd, 'fixed'), '');
  await system.redrive('worker');
  await eventually(async () => expect(await readFile(join(cwd, 'runs'), 'utf8')).toBe('012' + '012' + '01done'));
  await system.untilLetters('worker', [{ state: 'stored', cycle: 2 }]);
});
