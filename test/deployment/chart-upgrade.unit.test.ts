import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { findOnPath } from '../../local/services/process.ts';
import { FORMAT } from '../../runtime/format.ts';

const CHART = fileURLToPath(new URL('../../charts/order-ingestion', import.meta.url));
const NO_HELM = findOnPath('helm') ? '' : ' (SKIPPED: Helm is not installed)';

interface Deployment {
  kind: string;
  metadata: { name: string; annotations?: Record<string, string> };
  spec: { replicas?: number };
}

const KINDS = {
  v1: ['Service', 'ServiceAccount'],
  'apps/v1': ['Deployment'],
  'autoscaling/v2': ['HorizontalPodAutoscaler'],
  'networking.k8s.io/v1': ['Ingress', 'NetworkPolicy'],
  'policy/v1': ['PodDisruptionBudget'],
};
/** The answers from which Helm learns what the cluster supports. */
const DISCOVERY: [path: string, answer: object][] = [
  ['/version', { major: '1', minor: '34', gitVersion: 'v1.34.0' }],
  ['/api', { versions: ['v1'] }],
  [
    '/apis',
    {
      groups: Object.keys(KINDS).flatMap((groupVersion) => {
        const [name, version] = groupVersion.split('/');
        return version ? { name, versions: [{ groupVersion, version }] } : [];
      }),
    },
  ],
  ...Object.entries(KINDS).map(([groupVersion, kinds]): [string, object] => [
    groupVersion === 'v1' ? '/api/v1' : `/apis/${groupVersion}`,
    { groupVersion, resources: kinds.map((kind) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true })) },
  ]),
];

/** Renders the chart against a stand-in for the API of Kubernetes that has the `live` deployments, and resolves with the new ones. */
async function upgrade(live: readonly Deployment[], ...flags: string[]): Promise<Deployment[]> {
  const answers = new Map<string, object>([
    ...DISCOVERY,
    // Kubernetes starts one replica if a deployment leaves the number to its autoscaler.
    ...live.map((one): [string, object] => [
      `/apis/apps/v1/namespaces/shop/deployments/${one.metadata.name}`,
      { ...one, spec: { replicas: one.spec.replicas ?? 1 } },
    ]),
  ]);
  const server = createServer(({ url = '' }, response) => {
    const answer = answers.get(url.replace(/\?.*/, ''));
    response.writeHead(answer ? 200 : 404, { 'content-type': 'application/json' }).end(JSON.stringify(answer ?? {}));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const api = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const cluster = ['--dry-run=server', '--kube-apiserver', api, '--kubeconfig', '/dev/null', '--namespace', 'shop'];
  const chart = [CHART, '--values', `${CHART}/examples/values.yaml`, '--is-upgrade', '--disable-openapi-validation'];
  const args = ['template', 'orders', ...chart, ...cluster, ...flags];
  const { stdout } = await promisify(execFile)('helm', args).finally(() => server.close());
  const manifests = parseAllDocuments(stdout).map((document) => document.toJS() as Deployment | null);
  return manifests.flatMap((one) => (one?.kind === 'Deployment' ? one : []));
}

describe.skipIf(NO_HELM)(`helm upgrade${NO_HELM}`, () => {
  const ofFormat = (deployments: readonly Deployment[], format?: number) =>
    deployments.map((one) => ({
      ...one,
      metadata: { ...one.metadata, annotations: format ? { 'order-ingestion/format': `${format}` } : {} },
    }));

  test('replaces pods of the same format without a stop', async () => {
    const installed = await upgrade([]);
    expect(installed.length).toBeGreaterThan(1);
    expect(installed).toEqual(ofFormat(installed, FORMAT.format));
    expect(await upgrade(installed)).toHaveLength(installed.length);
  });

  test.each([undefined, FORMAT.format - 1])(
    'refuses to run beside pods of format %s, and the two commands that it names lead through the upgrade',
    async (format) => {
      const older = ofFormat(await upgrade([]), format);
      await expect(upgrade(older)).rejects.toThrow(
        /older pods of orders-consumer, .*--set stopped=true, and then again with --set stopped=false/,
      );
      const stopped = await upgrade(older, '--set', 'stopped=true');
      expect(stopped.map(({ spec }) => spec.replicas)).toEqual(older.map(() => 0));
      for (const live of [stopped, ofFormat(stopped, format)]) {
        const started = await upgrade(live, '--set', 'stopped=false');
        expect(started.map(({ spec }) => spec.replicas !== 0)).toEqual(older.map(() => true));
      }
    },
  );
});
