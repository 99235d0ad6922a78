import { deskMarkerOf } from './markers.ts';
import type { Policy } from './policies.ts';
import { CONSUMER_TAG } from './subscription.ts';
import { type Survey, surveyOf } from './survey.ts';

/** A queue's other fields are its arguments, without `x-`. `listed` overrides fields of the management API. `links` counts consumers of AMQP 1.0. */
type DescribedQueue = { type?: string; consumers?: number; ours?: number; links?: number; listed?: object } & Record<
  string,
  unknown
>;

export interface Described {
  queues: Record<string, DescribedQueue>;
  exchanges?: Record<string, string | { type: string; arguments: object }>;
  bindings?: [exchange: string, key: string, queue: string, headers?: object][];
  policies?: (Partial<Policy> & Pick<Policy, 'definition'>)[];
  major?: number;
  version?: string;
  hasStatistics?: boolean;
  seesAllConsumers?: boolean;
  /** Each is a desk's prefix, and the queue that it has claimed. */
  claims?: [prefix: string, queue: string][];
}

/** Builds a survey from the answers that the management API would give. */
export function surveyLike(described: Described): Survey {
  const { queues, bindings = [], policies = [], claims = [], major = 4, version } = described;
  const { hasStatistics = true, seesAllConsumers = true } = described;
  const markers = claims.map(([prefix]): [string, string] => [deskMarkerOf(prefix, 'id'), 'fanout']);
  const exchanges = { ...described.exchanges, ...Object.fromEntries(markers) };
  const tags = (name: string, count: number, prefix: string) =>
    Array.from({ length: count }, (_, n) => ({ queue: { name }, consumer_tag: `${prefix}${n}` }));
  const survey = surveyOf({
    ...{ major, version, seesAllConsumers },
    policies: policies.map((one) => ({ name: 'p', vhost: '/', pattern: '', 'apply-to': 'all', priority: 0, ...one })),
    queues: Object.entries(queues).map(([name, { type = 'classic', listed, ...given }]) => ({
      ...{ name, type, consumers: (given.consumers ?? 0) + (given.ours ?? 0), ...listed },
      arguments: Object.fromEntries(Object.entries(given).map(([key, value]) => [`x-${key}`, value])),
    })),
    exchanges: Object.entries(exchanges).map(([name, one]) => ({
      name,
      ...(typeof one === 'string' ? { type: one } : one),
    })),
    bindings: [
      ...bindings.map(([source, key, destination, headers]) => ({
        source,
        routing_key: key,
        destination,
        destination_type: 'queue',
        arguments: headers,
      })),
      ...claims.map(([prefix, queue], n) => ({
        ...{ source: deskMarkerOf(prefix, 'id'), routing_key: queue },
        arguments: { prefix, home: '%2F', since: `${n}` },
      })),
    ],
    consumers: hasStatistics
      ? Object.entries(queues).flatMap(([name, { consumers = 0, ours = 0, links = 0 }]) => [
          ...tags(name, seesAllConsumers ? consumers : 0, 'amq.ctag-'),
          ...tags(name, ours, CONSUMER_TAG),
          ...tags(name, links, ''),
        ])
      : undefined,
  });
  return { takenAt: 0, ...survey };
}
