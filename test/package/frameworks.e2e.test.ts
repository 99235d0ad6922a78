// Installs the package beside NestJS and Next.js, and runs the examples of the manual. The compiler options are those of new applications.
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createDatabase } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { createSharedSystem } from '../harness/system.ts';
import { startTcpProxy, through } from '../harness/tcp-proxy.ts';
import { createApplication } from './application.ts';
import { packPackage } from './installed.ts';

const tarball = await packPackage();

async function createServers() {
  const system = await createSharedSystem({ createDestination: createDatabase });
  onTestFinished(() => system.stop());
  const { rabbitmq, management, endput } = system.urls;
  const env = { DATABASE_URL: endput };
  const broker = { RABBITMQ_URL: rabbitmq, RABBITMQ_MANAGEMENT_URL: management };
  const untilStored = (count: number) =>
    eventually(async () =>
      expect(await system.endput('select state, count(*)::int from ingestion.messages group by 1')).toEqual([
        { state: 'stored', count },
      ]),
    );
  return { env, broker, untilStored };
}

const signUp = (url: string, email: string) =>
  fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ email }) });

const PG = '{pg,@types/pg}@8.23.1';

const NEST = {
  'src/app.service.ts': `import { Injectable } from '@nestjs/common';
    @Injectable() export class AppService { getHello() { return 'Good morning'; } }`,
  'src/main.ts': `import { NestFactory } from '@nestjs/core';
    import { AppModule } from './app.module.js';
    void NestFactory.create(AppModule).then((app) => app.listen(process.env.PORT ?? 0, '127.0.0.1'));`,
  'src/app.module.ts': `import { Module } from '@nestjs/common';
    import { AppService } from './app.service.js';
    import { Mailer } from './mailer.js';
    import { SignUpController } from './sign-up.controller.js';
    console.log('the application is loaded');
    @Module({ controllers: [SignUpController], providers: [AppService, Mailer] }) export class AppModule {}`,
};
const WITH_SERVERS = `import { defineConfig } from 'order-ingestion';
  import { InvalidMessageError, sendIn } from 'order-ingestion/client';
  import { startForTest } from 'order-ingestion/testing';
  import config from './ingestion.config';
  import { welcome } from './kinds/welcome';
  const withBroker = defineConfig({ kinds: [welcome] });
  test.each([config, withBroker])('private system %# runs with a mock', async (given) => {
    const send = jest.fn().mockReturnValueOnce(undefined).mockRejectedValue(new InvalidMessageError('no such user'));
    const system = await startForTest(given, { web: true, services: async ({ env }) => ({ env, mailer: { send } }) });
    try {
      const first = await system.send(welcome, { to: 'ana@example.com' });
      expect(await system.outcome(first, { timeout: 60_000 })).toStrictEqual({ state: 'stored', attempts: 1 });
      const second = await system.transaction((client) => sendIn(client, welcome, { to: 'bo@example.com' }));
      expect(await system.outcome(second, { timeout: 60_000 })).toMatchObject({ state: 'dead', attempts: 1 });
      expect((await fetch(system.url + '/desk')).status).toBe(200);
    } finally {
      await system.stop();
    }
  }, 300_000);`;

test.each([
  {
    name: '12 with modules and Vitest',
    manifest: { type: 'module' },
    options: { rootDir: 'src', types: ['node', 'vitest/globals'] },
    packages:
      '@nestjs/common@12.7.2 @nestjs/core@12.7.0 @nestjs/platform-express@12.6.3 typescript@6.0.3 vitest@4.1.12',
    runner: 'vitest run --globals --dir src',
  },
  {
    name: '11 with CommonJS and Jest',
    manifest: { jest: { rootDir: 'src', transform: { '\\.[jt]s$': 'ts-jest' } } },
    options: {},
    packages:
      '@nestjs/{common,core,platform-express}@11.2.16 typescript@5.9.3 jest@30.5.2 ts-jest@29.4.16 @types/jest@30.0.0',
    runner: 'jest --runInBand',
  },
])(
  'NestJS $name: an injected provider handles the job of a controller',
  async ({ manifest, options, packages, runner }) => {
    const { env, untilStored } = await createServers();
    const compilerOptions = {
      ...{ module: 'nodenext', target: 'es2023', outDir: 'dist', declaration: true, isolatedModules: true },
      ...{ experimentalDecorators: true, emitDecoratorMetadata: true, strict: true, skipLibCheck: true, ...options },
    };
    const app = await createApplication(
      { ...NEST, 'package.json': manifest, 'tsconfig.json': { compilerOptions } },
      env,
    );
    await app.run(`npm install ${tarball} ${packages} ${PG} reflect-metadata@0.2.2 rxjs@7.8.2 @types/node@20.19.43`);
    await app.run('order-ingestion init');
    await app.copyExample('nestjs');
    if (manifest.jest) {
      await app.run(`find src -name '*.ts' -exec sed -i.old "s/\\.js';/';/" {} +`);
      await app.write({ 'src/system.spec.ts': WITH_SERVERS });
    }
    await app.run(`tsc && ${runner}`);

    expect(await app.run('order-ingestion migrate')).not.toContain('the application is loaded');
    const consumer = await app.serve('order-ingestion consumer', 'CONSUMER_HTTP_PORT');
    const server = await app.serve('node dist/main.js', 'PORT');
    expect((await signUp(`${server.url}/sign-up`, 'ana@example.com')).status).toBe(201);
    await untilStored(1);
    await eventually(() => expect(consumer.output()).toContain('the application is loaded'));
    await eventually(() => expect(consumer.output()).toContain('Mail to ana@example.com: Good morning'));
  },
);

const NEXT = {
  'package.json': {},
  'tsconfig.json': {
    compilerOptions: {
      ...{ target: 'es2017', lib: ['dom', 'esnext'], module: 'esnext', moduleResolution: 'bundler', jsx: 'react-jsx' },
      ...{ strict: true, noEmit: true, skipLibCheck: true, paths: { '@/*': ['./*'] } },
    },
  },
  'app/layout.tsx': `export default ({ children }: React.PropsWithChildren) => <html><body>{children}</body></html>;`,
  // The manual's example needs no RabbitMQ, but the publisher must also survive bundling and hot reloads.
  'lib/jobs.ts': `import { createPublisher } from 'order-ingestion/client';
    export const jobs = createPublisher(process.env.PUBLISHER_URL!);
    `,
  'app/api/publish/route.ts': `import { welcome } from '@/kinds/welcome';
    import { jobs } from '@/lib/jobs';
    export const POST = async () => new Response(await jobs.send(welcome, { to: 'ana@publisher.test' }));`,
};
const NEXT_PACKAGES = `next@16.4.3 {react,react-dom}@19.3.0 @types/react@19.3.4 @types/node@20.19.43 ${PG} typescript@5.9.3 vitest@4.1.12`;

test('Next.js with pnpm: routes and an action send in development and after a build, and reloads leak no connection', async () => {
  const { env, broker, untilStored } = await createServers();
  const app = await createApplication(NEXT, {
    ...env,
    PUBLISHER_URL: broker.RABBITMQ_URL,
    NEXT_TELEMETRY_DISABLED: '1',
  });
  await app.run(
    `npx --yes pnpm@12.31.0 add --ignore-scripts --store-dir ${dirname(tarball)}/store ${tarball} ${NEXT_PACKAGES}`,
  );
  await app.run('order-ingestion init');
  await app.copyExample('nextjs');
  await app.run('vitest run');
  let consumer = await app.serve('order-ingestion consumer', 'CONSUMER_HTTP_PORT');

  const publish = async (url: string) =>
    expect((await fetch(`${url}/api/publish`, { method: 'POST' })).status).toBe(200);
  async function sendTwo(url: string, name: string) {
    expect((await signUp(`${url}/api/sign-up`, name)).status).toBe(400);
    expect((await signUp(`${url}/api/sign-up`, `${name}@route.test`)).status).toBe(202);
    // This is how a browser without JavaScript submits the form.
    const body = new FormData();
    body.set(/\$ACTION_ID_\w+/.exec(await (await fetch(url)).text())?.[0] ?? '', '');
    body.set('email', `${name}@action.test`);
    expect((await fetch(url, { method: 'POST', body, headers: { origin: url } })).status).toBe(200);
    await eventually(() => expect(consumer.output()).toContain(`Mail to ${name}@action.test`));
  }

  const proxy = await startTcpProxy(Number(new URL(broker.RABBITMQ_URL).port));
  onTestFinished(() => proxy.close());
  const development = await app.serve('next dev -H 127.0.0.1', 'PORT', {
    PUBLISHER_URL: through(proxy, broker.RABBITMQ_URL),
  });
  await sendTwo(development.url, 'development');
  await untilStored(2);

  await consumer.stop();
  const config = join(app.folder, 'ingestion.config.ts');
  await writeFile(config, (await readFile(config, 'utf8')).replace('broker: false,', ''));
  consumer = await app.serve('order-ingestion consumer', 'CONSUMER_HTTP_PORT', {
    ...broker,
    ATTEMPT_LOG_URL: env.DATABASE_URL,
  });
  await publish(development.url);
  for (const edit of [1, 2, 3]) {
    await appendFile(join(app.folder, 'lib/jobs.ts'), `console.log('edit ${edit} is loaded');\n`);
    await eventually(async () => {
      await fetch(`${development.url}/api/publish`);
      expect(development.output()).toContain(`edit ${edit} is loaded`);
    });
    await publish(development.url);
  }
  // Without closing, the four publishers would have four connections.
  await eventually(() => expect(proxy.connections()).toBeLessThanOrEqual(2));
  await development.stop();

  expect(await app.run('next build')).not.toMatch(/warning/i);
  const production = await app.serve('next start -H 127.0.0.1', 'PORT');
  await sendTwo(production.url, 'production');
  await publish(production.url);
  await untilStored(9);
});
