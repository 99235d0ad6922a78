// Links from a letter to other tools, such as the logs of its service.
import type { View } from '../../messages/fields/view.ts';
import type { StoredLetter } from '../letter.ts';

const PLACEHOLDERS = ['traceId', 'messageId', 'correlationId', 'queue', 'time'] as const;
type Values = Record<(typeof PLACEHOLDERS)[number], string | undefined>;

/** Braces around other text stay, because the URLs of Grafana contain JSON. */
const PLACEHOLDER = /\{(\w+)\}/g;

/** Returns what is wrong with a template, as the end of a sentence. */
export function faultOfLink(template: unknown): string | undefined {
  // A placeholder in the host would let a publisher choose the server that gets the click.
  const isUrl = typeof template === 'string' && /^https?:\/\/[^/\\?#{}\s]+([/?#]|$)/i.test(template);
  if (!isUrl || !URL.canParse(template))
    return 'must be an http or https URL without a placeholder in its host, such as https://logs.example/?q={traceId}';
  const unknown = [...template.matchAll(PLACEHOLDER)].find(([, name]) => !PLACEHOLDERS.some((one) => one === name));
  return (
    unknown && `has the unknown placeholder ${unknown[0]}. Use ${PLACEHOLDERS.map((one) => `{${one}}`).join(', ')}`
  );
}

/** The headers of W3C Trace Context, MassTransit, Zipkin, Jaeger and Datadog, in lowercase. */
const TRACE_HEADERS = Object.entries({
  traceparent: /^\w\w-([\da-f]{32})-/i,
  'ce-traceparent': /^\w\w-([\da-f]{32})-/i,
  'mt-activity-id': /^\w\w-([\da-f]{32})-/i,
  b3: /^([\da-f]{16,32})-/i,
  'x-b3-traceid': /^([\da-f]{16,32})$/i,
  'uber-trace-id': /^([\da-f]{1,32}):/i,
  'x-datadog-trace-id': /^(\d+)$/,
});

function traceIdOf(headers: View['headers']): string | undefined {
  const byName = new Map(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
  return TRACE_HEADERS.map(([name, pattern]) => pattern.exec(String(byName.get(name)))?.[1]).find(Boolean);
}

/** Kibana's URLs give a meaning to the characters that `encodeURIComponent` leaves. */
const encode = (value: string): string =>
  encodeURIComponent(value.toWellFormed()).replace(/[!'()*]/g, (one) => `%${one.charCodeAt(0).toString(16)}`);

/** Leaves out a link if the letter lacks one of its values, or if that is hidden. */
export function linksOf(
  templates: Readonly<Record<string, string>>,
  { properties: stored }: StoredLetter,
  { properties, headers }: View,
  death: { queue: string | undefined; at: Date | undefined },
): { name: string; url: string }[] {
  const unlessMasked = (shown: unknown, original: unknown) =>
    typeof shown === 'string' && shown === original ? shown : undefined;
  const values: Values = {
    traceId: traceIdOf(headers),
    messageId: unlessMasked(properties.message_id, stored.messageId),
    correlationId: unlessMasked(properties.correlation_id, stored.correlationId),
    queue: death.queue,
    time: death.at?.toISOString(),
  };
  const valueOf = (name = '') => values[name as keyof Values] ?? '';
  return Object.entries(templates).flatMap(([name, template]) => {
    // A browser would resolve `..` in a path, even if it is encoded.
    const isComplete = [...template.matchAll(PLACEHOLDER)].every(([, one]) => !/^\.{0,2}$/.test(valueOf(one)));
    return isComplete ? { name, url: template.replace(PLACEHOLDER, (_, one: string) => encode(valueOf(one))) } : [];
  });
}
