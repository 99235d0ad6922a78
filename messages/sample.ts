import { idOfName } from './body.ts';
import { exampleOf } from './example.ts';
import type { AnyKind, Kinds } from './message-kind.ts';
import { envelopeOf } from './outgoing.ts';
import { ordinaryRouteOf } from './plugin.ts';

/** A command for a first try, in which `{origin}` stands for the address of the web process. Undefined if there is none. */
export function sampleOf(kinds: Kinds): string | undefined {
  const all = [...kinds.values()];
  const own = all.find(({ sample }) => sample !== undefined)?.sample;
  return own ?? all.flatMap((kind) => requestTo(kind) ?? [])[0];
}

/** A command that sends an example to the route of a kind. Undefined if there is no example. */
function requestTo(kind: AnyKind): string | undefined {
  const route = ordinaryRouteOf(kind);
  if (!route) return undefined;
  const { path, data, role, isValidatedByKind } = route;
  const example = exampleOf(data);
  if (example === undefined || (isValidatedByKind && !accepts(kind, example))) return undefined;
  const body = JSON.stringify(example).replaceAll("'", String.raw`'\''`);
  const token = role ? ' -H "authorization: Bearer $INGESTION_TOKEN"' : '';
  return `curl {origin}${path}${token} -H 'content-type: application/json' -d '${body}'`;
}

/** Checks the example with the kind itself, because its JSON schema may lack some rules of the original schema. */
function accepts(kind: AnyKind, data: unknown): boolean {
  try {
    kind.read(envelopeOf({ id: idOfName('example'), source: 'example', data }));
    return true;
  } catch {
    return false;
  }
}
