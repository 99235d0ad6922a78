// Runs the examples of "Retries for your services" in the libraries that they are written for.
import { spawnSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { blocksOf, documentAt, sectionOf } from '../../test/docs/documents.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { createApplication, type Files } from '../../test/package/application.ts';
import { startSystem } from '../system.fixture.ts';

const page = documentAt('docs/desk/retries.md');
const exampleOf = (heading: string) =>
  blocksOf({ ...page, text: page.text.split(`### ${heading}\n`)[1] ?? '' })[0]?.code ?? '';
const policy = /'(\{.*\})'/.exec(sectionOf(page, 'Connect the queues').text)?.[1] ?? '';

// In both languages, `charge` notes each delivery, and only accepts the third one of the flaky message.
const nest = (code: string): Files => ({
  'package.json': { type: 'module' },
  'tsconfig.json': {
    compilerOptions: {
      ...{ module: 'nodenext', target: 'es2023', types: ['node'], strict: true, skipLibCheck: true },
      ...{ experimentalDecorators: true, emitDecoratorMetadata: true, isolatedModules: true },
    },
  },
  'service.ts': `import { appendFileSync, readFileSync } from 'node:fs';
    import { Module } from '@nestjs/common';
    import { NestFactory } from '@nestjs/core';
    async function charge(name: unknown) {
      appendFileSync('deliveries', name + '\\n');
      if (String(name) !== 'flaky' || readFileSync('deliveries', 'utf8').match(/flaky/g)?.length !== 3) throw new Error('declined');
    }
    ${code}`,
});
const NEST = `npm install @nestjs/{common,core}@12.8.0 reflect-metadata@0.2.2 rxjs@7.8.2 typescript@6.0.3 @types/node@20.19.43`;
const python = (code: string): Files => ({
  'service.py': `import logging, os
def charge(name):
    with open('deliveries', 'a') as file:
        print(name if isinstance(name, str) else name.decode(), file=file)
    if 'flaky' not in str(name) or open('deliveries').read().count('flaky') != 3:
        raise ValueError('declined')
${code}`,
});
const PIP = 'python3 -m pip install --quiet --no-compile --target .';

const SERVICES = [
  {
    name: 'NestJS microservices',
    files: (example: string) =>
      nest(`${example}
        import { Transport } from '@nestjs/microservices';
        @Module({ controllers: [Billing] }) class App {}
        const options = { urls: [process.env.BROKER!], queue: 'billing', noAck: false };
        await (await NestFactory.createMicroservice(App, { transport: Transport.RMQ, options })).listen();`),
    install: `${NEST} @nestjs/microservices@12.6.3 amqplib@2.4.6 amqp-connection-manager@5.0.0 && tsc`,
    start: 'exec node service.js',
    bodyOf: (data: string) => JSON.stringify({ pattern: 'charge', data }),
  },
  {
    name: 'golevelup',
    files: (example: string) =>
      nest(`${example}
        import { RabbitMQModule } from '@golevelup/nestjs-rabbitmq';
        @Module({ imports: [RabbitMQModule.forRoot({ uri: process.env.BROKER! })], providers: [Billing] }) class App {}
        await NestFactory.createApplicationContext(App);`),
    install: `${NEST} @golevelup/nestjs-rabbitmq@9.3.0 && tsc`,
    start: 'exec node service.js',
    bodyOf: (data: string) => JSON.stringify(data),
  },
  ...['pika', 'pika with a reason'].map((name) => ({
    name,
    files: (example: string) =>
      python(`import pika
channel = pika.BlockingConnection(pika.URLParameters(os.environ['BROKER'])).channel()
${example}
channel.start_consuming()`),
    install: `${PIP} pika==1.5.2`,
    start: 'exec python3 service.py',
    bodyOf: (data: string) => data,
  })),
  {
    name: 'amqplib',
    files: (example: string) =>
      nest(`${example}
        import { connect } from 'amqplib';
        const channel = await (await connect(process.env.BROKER!)).createConfirmChannel();
        await channel.consume('billing', (message) => message && void handle(channel, message));`),
    install: `${NEST} amqplib@2.4.6 && tsc`,
    start: 'exec node service.js',
    bodyOf: (data: string) => data,
  },
  {
    name: 'Celery',
    files: (example: string) =>
      python(`from celery import Celery
app = Celery(broker=os.environ['BROKER'])
app.conf.update(task_default_queue='billing', worker_enable_remote_control=False)
${example}`),
    install: `${PIP} celery==5.7.0`,
    start: `python3 -c 'from service import bill; bill.delay("flaky"); bill.delay("hopeless")'
      exec python3 -m celery --app=service worker --pool=solo --without-mingle --without-gossip --without-heartbeat`,
  },
];

const hasPip = spawnSync('python3', ['-m', 'pip', '--version']).status === 0;

for (const { name, files, install, start, bodyOf } of SERVICES) {
  const isSkipped = install.startsWith(PIP) && !hasPip;
  const skipped = isSkipped ? ' (SKIPPED: python3 with pip is not installed)' : '';

  test.skipIf(isSkipped)(
    `${name}: a flaky message succeeds, and a hopeless one has its attempts${skipped}`,
    async () => {
      const kinds = [deadLettersOf('billing.dlq', { watch: '0s', retries: { attempts: 4, delays: ['50ms'] } })];
      const system = await startSystem(installedBroker(), { kinds });
      onTestFinished(() => system.stop());
      await system.setPolicy('^billing$', JSON.parse(policy) as object);
      await system.channel.assertQueue('billing');
      const app = await createApplication(files(exampleOf(name)), { BROKER: system.env.RABBITMQ_URL });
      await app.run(install);
      if (bodyOf)
        for (const data of ['flaky', 'hopeless']) system.channel.sendToQueue('billing', Buffer.from(bodyOf(data)));
      const service = app.start(start);

      await eventually(async () => {
        const letters = (await system.letters('')).map(({ state, cycle }) => `${state} ${cycle}`);
        expect(letters.toSorted(), service.output()).toEqual(['dead 3', 'stored 2']);
        const deliveries = await readFile(join(app.folder, 'deliveries'), 'utf8');
        expect([/flaky/g, /hopeless/g].map((one) => deliveries.match(one)?.length)).toEqual([3, 4]);
      });
      // A delivery that the service has neither acknowledged nor rejected would now return.
      await service.kill();
      await eventually(async () =>
        expect(await system.channel.checkQueue('billing')).toMatchObject({ consumerCount: 0, messageCount: 0 }),
      );
    },
  );
}
