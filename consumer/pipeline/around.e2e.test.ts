import { randomUUID } from 'node:crypto';
import { context, ROOT_CONTEXT, trace } from '@opentelemetry/api';
import { BasicTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base';
import { createPublisher, startConsumer } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createContextManager } from '../../runtime/active-span.ts';
import { createExporter } from '../../runtime/tracing.ts';
import { withChannel } from '../../test/harness/vhosts.ts';
import { createDestination } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createServiceLog } from '../../test/harness/service-logs.ts';
import { createSharedSystem } from '../../test/harness/system.ts';
import { startTraceCollector } from '../../test/harness/trace-collector.ts';
import { wrappedConfig } from '../../test/harness/wrapped-config.ts';

test.each([
  { where: 'a process with our exporter', isEmbedded: false, hasSdk: false },
  { where: 'an application with our exporter', isEmbedded: true, hasSdk: false },
  { where: 'an application with its own SDK', isEmbedded: true, hasSdk: true },
])(
  'in $where, lanes and quarantines have the services, the wrapper and the active span',
  async ({ isEmbedded, hasSdk }) => {
    const collector = await startTraceCollector();
    onTestFinished(collector.close);
    const system = await createSharedSystem({ createDestination });
    const { urls } = system;
    const publisher = createPublisher(urls.rabbitmq, { timeout: 600_000 });
    onTestFinished(() => publisher.close().finally(() => system.stop()));
    await system.endput('create table greetings (name text, handled text, stored text, pid int)');
    const exporting = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, OTEL_BSP_SCHEDULE_DELAY: '50' };
    if (hasSdk) {
      const provider = new BasicTracerProvider({
        spanProcessors: [new SimpleSpanProcessor(await createExporter(exporting))],
      });
      trace.setGlobalTracerProvider(provider);
      context.setGlobalContextManager(createContextManager(ROOT_CONTEXT));
      onTestFinished(() => {
        trace.disable();
        context.disable();
        return provider.shutdown();
      });
    }
    if (isEmbedded) {
      const env = {
        RABBITMQ_URL: urls.rabbitmq,
        RABBITMQ_MANAGEMENT_URL: urls.management,
        DESTINATION_DATABASE_URL: urls.endput,
        ATTEMPT_LOG_URL: urls.attemptLog,
        STOP_TIMEOUT: '30s',
        ...(!hasSdk && exporting),
      };
      const consumer = await startConsumer(wrappedConfig(urls.rabbitmq), {
        env,
        logger: pino({}, createServiceLog('consumer')),
      });
      onTestFinished(() => consumer.stop());
    } else await system.startConsumer(exporting, true, 'test/harness/wrapped-consumer.ts');

    const request = trace.getTracer('application').startSpan('request');
    const usual = await context.with(trace.setSpan(ROOT_CONTEXT, request), () =>
      publisher.send('greeting', { name: 'usual' }),
    );
    const suspect = randomUUID();
    await withChannel(urls.rabbitmq, async (channel) => {
      const body = Buffer.from(JSON.stringify({ message_id: suspect, data: { name: 'suspect' } }));
      channel.sendToQueue('primary_queue', body, { type: 'greeting', headers: { suspect: 1 } });
      await channel.waitForConfirms();
    });

    const spanOf = (id: string) =>
      collector.spans.findLast(({ attributes }) => attributes['messaging.message.id'] === id);
    const children = [...Array<string>(3).fill('process echo'), ...(isEmbedded && !hasSdk ? [] : ['render'])];
    for (const id of [usual, suspect])
      await eventually(() => {
        const found = collector.spans.filter(({ parentSpanId }) => parentSpanId === spanOf(id)?.spanId);
        expect(found.map(({ name }) => name).sort()).toEqual(children);
      });
    expect(spanOf(usual)?.parentSpanId).toBe(hasSdk ? request.spanContext().spanId : '');
    expect(spanOf(suspect)?.attributes['messaging.destination.name']).toBe('quarantine');
    expect(
      await system.endput(
        'select handled, stored, count(*)::int, count(distinct pid)::int as processes from greetings group by 1, 2',
      ),
    ).toEqual([{ handled: 'greeting handle', stored: 'greeting store', count: 2, processes: isEmbedded ? 1 : 2 }]);
  },
);
