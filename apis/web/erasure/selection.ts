// Resolves an erasure request to message IDs. Keys are personal data, so error messages never include them.
import Type, { type Static } from 'typebox';
import {
  findByRowKey,
  findInGroup,
  findInvalid,
  findNearGroup,
  findOrphans,
  findRuns,
  findUntraceable,
} from '../../../db/destination/erasure/find.ts';
import { findExisting, possibleIdsOf } from '../../../db/destination/messages/keys.ts';
import { readMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import { findKeyed, removeKeyed } from '../../../db/destination/scheduler/keyed-schedules.ts';
import { MAX_BODY_BYTES } from '../../../messages/body.ts';
import { contentOf } from '../../../messages/content.ts';
import { namesFor } from '../../../messages/message-kind.ts';
import { groupOf, textOfKey } from '../../../messages/placement.ts';
import { hasRetention } from '../../../messages/retention.ts';
import { idOfSchedule } from '../../../messages/runs.ts';
import { reasonOf } from '../../../runtime/errors.ts';
import { inParts } from '../../../runtime/parts.ts';
import { counted } from '../../../runtime/progress.ts';
import { ApiError, invalidRequest } from '../../http/errors.ts';
import { ask } from '../balance/source-apis.ts';
import { onDestination, plainText } from '../requests.ts';
import { Uuid } from '../schemas.ts';
import type { Services } from '../services.ts';

const Text = (description: string, maxLength = 255) => Type.String({ minLength: 1, maxLength, description });
const Key = Type.Union(
  [Text('A key.', MAX_BODY_BYTES), Type.Array(Type.String({ maxLength: 2_000 }), { minItems: 1, maxItems: 32 })],
  { description: 'The key with which a message was sent, or the values of the primary key of a row.' },
);
const kind = Text('The name of a kind of message. Its aliases match too.');
const only = { additionalProperties: false };

export const Selection = Type.Union([
  Type.Object({ message_ids: Type.Array(Uuid('Message id.'), { minItems: 1, maxItems: 1_000 }) }, only),
  Type.Object({ kind, key: Key }, only),
  Type.Object({ kind, group: Text('The key of a group.', MAX_BODY_BYTES) }, only),
  Type.Object(
    {
      table: Text('A source table, such as public.accounts. Selects the row for all of its kinds.'),
      key: Key,
      source: Type.Optional(Text('Needed if several sources have such a table.')),
    },
    only,
  ),
]);
export type Selection = Static<typeof Selection>;
type OfGroup = Extract<Selection, { group: string }>;

export type SelectionServices = Pick<Services, 'deskPool' | 'kinds' | 'sourceApis'>;

interface Selected {
  /** The selected message IDs. These messages do not necessarily exist. */
  messageIds: string[];
  /** Follow-ups whose parents were in the group but have been deleted by retention. */
  orphans: string[];
  /** Messages that may belong to the selected group. */
  doubtful: string[];
}

/** If `actor` is set, this first removes the selected schedules, so that they create no run after the search. `previewed` limits the schedules. */
export async function select(
  selection: Selection,
  services: SelectionServices,
  actor?: string,
  previewed?: ReadonlySet<string>,
): Promise<Selected & { schedules: string[]; newSchedules: number }> {
  const { schedules, newSchedules, runs } = await onDestination(() =>
    selectSchedules(selection, services, actor, previewed),
  );
  const selected =
    'group' in selection
      ? await selectGroup(selection, services)
      : { messageIds: await findSelected(selection, services), orphans: [], doubtful: [] };
  const ids = [...selected.messageIds, ...selected.orphans];
  // The destination may still have messages of a kind that was removed from the config.
  if (ids.length + schedules.length === 0 && 'kind' in selection && !services.kinds.has(selection.kind))
    throw invalidRequest(`The config has no kind "${selection.kind}", and no such message was found. Check the name.`);
  return { ...selected, messageIds: [...new Set([...selected.messageIds, ...runs])], schedules, newSchedules };
}

async function selectSchedules(
  selection: Selection,
  { deskPool: pool, kinds }: SelectionServices,
  actor?: string,
  previewed?: ReadonlySet<string>,
) {
  const [given, ...more] = 'group' in selection ? [selection.group] : 'key' in selection ? valuesOf(selection.key) : [];
  if (!('kind' in selection) || !given || more.length > 0) return { schedules: [], newSchedules: 0, runs: [] };
  plainText('kind', selection.kind);
  const [kind, names] = [kinds.get(selection.kind), namesFor(selection.kind, kinds)];
  const by = 'key' in selection ? 'key' : 'group_key';
  const found = await findKeyed(pool, names, by, textOfKey(given) ?? given);
  const schedules = found.filter((id) => previewed?.has(id) ?? true);
  if (actor !== undefined && schedules.length > 0) await removeKeyed(pool, schedules, actor);
  // The runs of a key outlive its schedule.
  const ids = kind && by === 'key' ? [...found, idOfSchedule(kind, given)] : found;
  return {
    schedules,
    newSchedules: found.length - schedules.length,
    runs: ids.length > 0 ? await findRuns(pool, names, ids) : [],
  };
}

/** The batch size for reading bodies. */
const PAGE = 200;

/** Finds a group's messages. Those that are invalid or predate the `group` option have no stored group, so we derive it from their bodies. */
function selectGroup({ kind, group: given }: OfGroup, { deskPool: pool, kinds }: SelectionServices): Promise<Selected> {
  plainText('kind', kind);
  plainText('group', given);
  const group = textOfKey(given) ?? given;
  const names = namesFor(kind, kinds);
  return onDestination(async () => {
    const messageIds = await findInGroup(pool, names, group);
    const doubtful = await findUntraceable(pool, names);
    for (const page of inParts(await findNearGroup(pool, names, group), PAGE))
      for (const row of (await readMessages(pool, page)).values()) {
        const message = await withLargeBody(pool, row);
        const content = contentOf(message, kinds);
        // A run may be stored under its schedule's own group.
        const own = 'message' in content && content.kind.group ? groupOf(content.kind, content.message) : undefined;
        if (own === group) messageIds.push(row.messageId);
        else if (own === undefined && mayName(message.body(), given)) doubtful.push(row.messageId);
      }
    return { messageIds, orphans: await findOrphans(pool, names, group), doubtful };
  });
}

/** Whether the body might contain this group key. Each word is matched separately, because a key may be built from several fields. */
function mayName(body: Buffer | undefined, key: string): boolean {
  const text = body?.toString().toLowerCase();
  const words = key.toLowerCase().split(/[^a-z0-9]+/);
  return text === undefined || words.every((word) => text.includes(word));
}

async function findSelected(selection: Exclude<Selection, OfGroup>, services: SelectionServices): Promise<string[]> {
  const { deskPool: pool, kinds } = services;
  const withInvalid = async (ids: readonly string[], claimed = ids) => [
    ...new Set([...ids, ...(await findInvalid(pool, claimed))]),
  ];
  if ('message_ids' in selection)
    return onDestination(() => withInvalid(selection.message_ids.map((id) => id.toLowerCase())));
  if ('table' in selection) return idsOfRow(selection, services);

  const names = namesFor(selection.kind, kinds);
  plainText('kind', selection.kind);
  const values = valuesOf(selection.key);
  return onDestination(async () => {
    const possible = values.length === 1 ? await possibleIdsOf(pool, kinds, values.join(), names) : [];
    const sent = await withInvalid(await findExisting(pool, possible), possible);
    const found = sent.length > 0 ? sent : await findByRowKey(pool, names, values);
    // Retention may have deleted a message whose data is still in the attempt log or a queue. So if none was found, use the IDs derived from the key.
    return found.length === 0 && hasRetention(kinds) ? possible : found;
  });
}

function valuesOf(key: Static<typeof Key>): string[] {
  const values = [key].flat();
  for (const value of values) plainText('key', value);
  return values;
}

const RowIds = Type.Object({ rows: Type.Array(Type.Object({ table: Type.String(), message_id: Type.String() })) });

/** Asks the sources for a row's message IDs, which only they can compute. All must respond, because several may have a table with this name. */
async function idsOfRow(
  { table, key, source }: Extract<Selection, { table: string }>,
  { sourceApis }: SelectionServices,
): Promise<string[]> {
  const values = valuesOf(key);
  const asked = sourceApis.filter(({ system }) => system === (source ?? system));
  const otherwise = 'Without its source, select the row by each of its kinds and its key.';
  if (asked.length === 0)
    throw invalidRequest(`SOURCE_API_URLS of the web process has no ${source ? 'such ' : ''}source. ${otherwise}`);
  const answers = await Promise.all(
    asked.map(async (api) => {
      const { rows } = await ask(api, '/v0/rows/ids', RowIds, { body: { key: values }, timeout: 20_000 }).catch(
        (error: unknown) => {
          const remedy = asked.length > 1 ? 'If the table belongs to another source, name that one.' : otherwise;
          throw new ApiError(503, 'SOURCE_API_UNAVAILABLE', `${reasonOf(error)} Nothing was erased. ${remedy}`);
        },
      );
      return { system: api.system, rows: rows.filter((row) => [table, `public.${table}`].includes(row.table)) };
    }),
  );
  const [found, ...others] = answers.filter(({ rows }) => rows.length > 0);
  if (!found)
    throw invalidRequest(
      `No source publishes a table ${table} whose key has ${counted(values.length, 'column')}. Check its name, and give a value for each ` +
        'column of its key. If it is no longer published, select the row by each of its kinds and its key.',
    );
  if (others.length > 0)
    throw invalidRequest(
      `The sources ${[found, ...others].map(({ system }) => system).join(', ')} have a table ${table}. Name one of them.`,
    );
  return found.rows.map((row) => row.message_id);
}
