import { ignoreManagementError, type Management } from '../rabbitmq/management.ts';
import {
  findConflicts,
  nameOf,
  type Policy,
  readPolicies,
  policiesFor,
  settingsOf,
  UNCHECKED,
} from '../rabbitmq/policies.ts';
import { ORDERS_EXCHANGE, realName, type Topology } from '../rabbitmq/topology.ts';
import type { Report } from './finding.ts';

/** Checks how broker policies affect our messages. `management` is undefined if the management API is unavailable. */
export async function checkPolicies(
  report: Report,
  topology: Topology & { prefix: string },
  management: Management | undefined,
): Promise<void> {
  const policies = management && (await readPolicies(management).catch(ignoreManagementError));
  if (!management || !policies) {
    report.skipped('policies', UNCHECKED);
    return;
  }
  const conflicts = findConflicts(topology, policies);
  for (const { isLoss, advice } of conflicts) report[isLoss ? 'problem' : 'warning']('policies', advice);
  if (conflicts.length === 0) report.ok('policies', 'no policy drops or diverts messages');
  await checkFederation(report, topology, policies, management);
}

const CLEARS_USER =
  'federation clears the user_id of messages, so changes of source rows that arrive through it are ignored or become dead letters';

interface Parameter<Value> {
  name: string;
  value: Value;
}

async function checkFederation(
  report: Report,
  { bindings, prefix }: Topology & { prefix: string },
  policies: readonly Policy[],
  { get, vhost }: Management,
): Promise<void> {
  const orders = realName({ prefix }, ORDERS_EXCHANGE);
  const lanes = bindings.filter(({ exchange }) => exchange === orders).map(({ queue }) => queue);
  const federated = [
    settingsOf(policiesFor('exchange', orders, policies)),
    ...lanes.map((queue) => settingsOf(policiesFor('quorum', queue, policies))),
  ].flatMap((settings) => settings.get('federation-upstream') ?? settings.get('federation-upstream-set') ?? []);
  const [first] = federated;
  if (first === undefined) return;

  const read = async <Value>(component: string) =>
    (await get(`/parameters/${component}/${vhost}`).catch(ignoreManagementError)) as Parameter<Value>[] | undefined;
  const upstreams = await read<{ 'trust-user-id'?: boolean }>('federation-upstream');
  const sets = await read<{ upstream: string; 'trust-user-id'?: boolean }[]>('federation-upstream-set');
  if (!upstreams || !sets) {
    report.warning(
      'federation',
      `${nameOf(first.policy)} turns on federation, and only a user with the tag policymaker can see its upstreams: make sure that they ` +
        `have "trust-user-id": true. Otherwise, ${CLEARS_USER}`,
    );
    return;
  }
  const links = federated.flatMap(({ key, value }): (typeof sets)[number]['value'] => {
    if (key === 'federation-upstream') return [{ upstream: String(value) }];
    if (value === 'all') return upstreams.map(({ name }) => ({ upstream: name }));
    return sets.find(({ name }) => name === value)?.value ?? [];
  });
  // An entry in an upstream set can override the upstream's own settings.
  const untrusted = upstreams.filter(({ name, value }) =>
    links.some((link) => link.upstream === name && !(link['trust-user-id'] ?? value['trust-user-id'])),
  );
  for (const { name } of untrusted)
    report.warning(
      'federation',
      `upstream "${name}" lacks "trust-user-id": true. Add it if sources publish to that broker: without it, ${CLEARS_USER}`,
    );
  if (untrusted.length === 0) report.ok('federation', 'all upstreams keep the user_id of messages');
}
