import { idOfName } from './body.ts';
import { exampleOf } from './example.ts';
import type { AnyKind, Kinds } from './message-kind.ts';
import { envelopeOf } from './outgoing.ts';
import { ordinaryRouteOf } from './plugin.ts';

/** Returns a command that sends a sample message, if available. `{origin}` is a placeholder for the web process's address. */
export function sampleOf(kinds: Kinds): string | undefined {
  const all = [...kinds.values()];
  const own = all.find(({ sample }) => sample !== undefined)?.sample;
  return own ?? all.flatMap((kind) => requestTo(kind) ?? [])[0];
}

/** Returns a curl command that posts an example to the kind's route, or undefined if there is no example. */
function requestTo(kind: AnyKind): string | undefined {
  const route = ordinaryRouteOf(kind);
  if (!route) return undefined;
  const { path, data, role, isValidatedByKind } = route;
  const example = exampleOf(data);
  if (example === undefined || (isValidatedByKind && !accepts(kind, example))) return undefined;
  const body = JSON.stringify(example).replaceAll("'", String.raw`'\''`);
  const token = role === 'anyone' ? '' : ' -H "authorization: Bearer $INGESTION_TOKEN"';
  return `curl {origin}${path}${token} -H 'content-type: application/json' -d '${body}'`;
}

/** Validates the example with `kind.read`, because the derived JSON schema may be looser than the original schema. */
function accepts(kind: AnyKind, data: unknown): boolean {
  try {
    kind.read(envelopeOf({ id: idOfName('example'), source: 'example', data }));
    return true;
  } catch {
    return false;
  }
}
