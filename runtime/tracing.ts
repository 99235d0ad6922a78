import { hostname } from 'node:os';
import type { Attributes, SpanContext } from '@opentelemetry/api';
import type { SpanExporter } from '@opentelemetry/sdk-trace-base';
import { inTime } from './abort.ts';
import type { Closers } from './lifecycle.ts';
import { type Logger, reasonOf } from './logger.ts';
import { faultOfLogin } from './url-login.ts';

/** Records spans. Every `traceparent` is a W3C Trace Context. */
export interface Tracing {
  start(name: string, options: SpanOptions): Span;
}

export interface SpanOptions {
  kind: 'SERVER' | 'PRODUCER' | 'CONSUMER';
  /** Milliseconds since 1970. By default, the span starts now. */
  startedAt?: number;
  /** The traceparent of the parent. Without a parent, the span starts a trace. */
  parent?: string | undefined;
  /** The traceparent of a related span in another trace. */
  link?: string | undefined;
  /** The IDs of a span without a parent. By default, they are random. */
  ids?: { traceId: string; spanId?: string | undefined } | undefined;
}

export interface Span {
  /** Names this span, so that another process can continue its trace. */
  readonly traceparent: string;
  /** False if its trace is not sampled. Then nothing else needs to be set. */
  readonly isRecorded: boolean;
  set(attributes: Attributes): void;
  /** `type` is a low-cardinality name for the error. */
  end(error?: { type: string; message?: string }): void;
}

type ExportResult = Parameters<Parameters<SpanExporter['export']>[1]>[0];
/** `ExportResultCode.SUCCESS`. The enum cannot be imported here, because OpenTelemetry is loaded lazily. */
const SUCCESS = { code: 0 } as unknown as ExportResult;

/** How long a process that stops waits for the collector, in milliseconds. */
const LAST_EXPORT = 1_000;
/** The batch and queue sizes for exporting spans. The defaults of OpenTelemetry suit processes with less traffic. */
const BATCH = {
  OTEL_BSP_MAX_EXPORT_BATCH_SIZE: '2048',
  OTEL_BSP_MAX_QUEUE_SIZE: '16384',
  OTEL_BSP_SCHEDULE_DELAY: '1000',
};

/** The endpoint that receives traces. */
export interface Collector {
  /** The variable that has the URL. */
  setting: string;
  /** Empty if it is invalid. */
  url: string;
  /** Warnings about variables with unsupported values. */
  warnings: string[];
}

/** Reads the standard variables of OpenTelemetry. Returns undefined if they name no collector, or turn traces off. */
export function collectorOf(env: NodeJS.ProcessEnv): Collector | undefined {
  const textOf = (name: string) => env[name]?.trim() ?? '';
  const firstOf = (...names: string[]) => names.find((name) => textOf(name) !== '');
  const exporters = (textOf('OTEL_TRACES_EXPORTER') || 'otlp').toLowerCase().split(/\s*,\s*/);
  const isOff = textOf('OTEL_SDK_DISABLED').toLowerCase() === 'true' || exporters.every((name) => name === 'none');
  const setting = firstOf('OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', 'OTEL_EXPORTER_OTLP_ENDPOINT');
  if (isOff || setting === undefined) return undefined;
  const protocol = firstOf('OTEL_EXPORTER_OTLP_TRACES_PROTOCOL', 'OTEL_EXPORTER_OTLP_PROTOCOL');
  const unsupported = [
    ...(exporters.every((name) => name === 'otlp') ? [] : ['OTEL_TRACES_EXPORTER']),
    ...(protocol === undefined || textOf(protocol).toLowerCase() === 'http/protobuf' ? [] : [protocol]),
  ];
  const url = textOf(setting);
  const warnings = unsupported.map(
    (name) =>
      `${name}=${textOf(name)} is not supported: traces are sent to ${setting} with OTLP over HTTP (http/protobuf)`,
  );
  const fault = faultOfLogin(url, true);
  if (fault) return { setting, url: '', warnings: [`no traces are sent: ${setting} ${fault}`] };
  if (!/^https?:\/\//i.test(url) || !URL.canParse(url))
    return {
      setting,
      url: '',
      warnings: [`no traces are sent: set ${setting} to a URL that begins with http:// or https://`],
    };
  return { setting, url, warnings };
}

/**
 * Starts to send traces if the settings name a collector. Otherwise, resolves with undefined and loads nothing. If the collector
 * is unavailable, spans are dropped, and nothing waits for it. `OTEL_SERVICE_NAME` takes precedence over `service`.
 */
export async function openTracing(
  service: string,
  env: NodeJS.ProcessEnv,
  { closers, logger, isEmbedded = false }: { closers: Closers; logger: Logger; isEmbedded?: boolean },
): Promise<Tracing | undefined> {
  const collector = collectorOf(env);
  for (const warning of collector?.warnings ?? []) logger.warn(warning);
  if (!collector?.url) return undefined;
  const [exporter, api, sdk, { detectResources, envDetector, resourceFromAttributes }] = await Promise.all([
    createExporter(env),
    import('@opentelemetry/api'),
    import('@opentelemetry/sdk-trace-base'),
    import('@opentelemetry/resources'),
  ]);
  const known = new Set<string>();
  /** Logs each kind of warning once. One about dropped spans could otherwise come several times a second. */
  const warn = (message: string) => {
    const kind = message.replaceAll(/\d+/g, '');
    if (!known.has(kind)) logger.warn(`OpenTelemetry: ${message}`);
    known.add(kind);
  };
  const ignore = () => undefined;
  // This logger is global, so an embedded service leaves it to the application.
  if (!isEmbedded)
    api.diag.setLogger({ error: warn, warn, info: ignore, debug: ignore, verbose: ignore }, api.DiagLogLevel.WARN);

  const random = new sdk.RandomIdGenerator();
  let ids: SpanOptions['ids'];
  const provider = withVariables(
    { ...BATCH, ...env },
    () =>
      new sdk.BasicTracerProvider({
        resource: resourceFromAttributes({
          'service.name': service,
          'service.instance.id': `${hostname()}:${process.pid}`,
        }).merge(detectResources({ detectors: [envDetector] })),
        spanProcessors: [new sdk.BatchSpanProcessor(reporting(exporter, collector, logger))],
        idGenerator: {
          generateTraceId: () => ids?.traceId ?? random.generateTraceId(),
          generateSpanId: () => ids?.spanId ?? random.generateSpanId(),
        },
      }),
  );
  closers.push('tracing', () => inTime(provider.shutdown(), LAST_EXPORT));
  const tracer = provider.getTracer('order-ingestion');

  return {
    start(name, { kind, startedAt, parent, link, ...options }) {
      ids = options.ids;
      const span = tracer.startSpan(
        name,
        {
          kind: api.SpanKind[kind],
          ...(startedAt !== undefined && { startTime: startedAt }),
          ...(link !== undefined && { links: [{ context: contextOf(link) }] }),
        },
        parent === undefined ? api.ROOT_CONTEXT : api.trace.setSpanContext(api.ROOT_CONTEXT, contextOf(parent)),
      );
      ids = undefined;
      return {
        get traceparent() {
          const { traceId, spanId, traceFlags } = span.spanContext();
          return `00-${traceId}-${spanId}-0${traceFlags}`;
        },
        isRecorded: span.isRecording(),
        set: (attributes) => void span.setAttributes(attributes),
        end(error) {
          if (error) {
            span.setAttribute('error.type', error.type);
            span.setStatus({ code: api.SpanStatusCode.ERROR, ...(error.message && { message: error.message }) });
          }
          span.end();
        },
      };
    },
  };
}

/** Creates the connection to the collector. `timeout` is in milliseconds and includes retries. */
export async function createExporter(env: NodeJS.ProcessEnv, timeout?: number): Promise<SpanExporter> {
  const { OTLPTraceExporter } = await import('@opentelemetry/exporter-trace-otlp-proto');
  return withVariables(env, () => new OTLPTraceExporter(timeout === undefined ? {} : { timeoutMillis: timeout }));
}

/**
 * The constructors of OpenTelemetry read `process.env`, which lacks the settings of the config. The variables are restored afterwards, so
 * that they do not affect the tracer of an application in the same process.
 */
function withVariables<T>(env: NodeJS.ProcessEnv, create: () => T): T {
  const names = Object.keys(env).filter((name) => name.startsWith('OTEL_') && env[name]);
  const before = names.map((name) => [name, process.env[name]] as const);
  for (const name of names) process.env[name] = env[name];
  try {
    return create();
  } finally {
    for (const [name, text] of before)
      if (text === undefined) Reflect.deleteProperty(process.env, name);
      else process.env[name] = text;
  }
}

/** Reads a valid traceparent, such as `00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01`. */
export const idsOf = (traceparent: string) => ({
  traceId: traceparent.slice(3, 35),
  spanId: traceparent.slice(36, 52),
});

const contextOf = (traceparent: string): SpanContext => ({
  ...idsOf(traceparent),
  traceFlags: Number.parseInt(traceparent.slice(53), 16),
  isRemote: true,
});

/** Logs when the collector becomes unavailable, and when it is back. OpenTelemetry itself would log each failed request. */
function reporting(exporter: SpanExporter, { setting }: Collector, logger: Logger): SpanExporter {
  let isFailing = false;
  return {
    export(spans, done) {
      exporter.export(spans, ({ error }) => {
        if (error && !isFailing)
          logger.warn(
            `traces cannot be sent, and are dropped until that works again: ${reasonOf(error)}. ${setting} must accept OTLP over HTTP, usually on port 4318`,
          );
        if (!error && isFailing) logger.info('traces are sent again');
        isFailing = error !== undefined;
        done(SUCCESS);
      });
    },
    shutdown: () => exporter.shutdown(),
  };
}
