// Detects when a table's key has been replaced. Copies with the `create` option are rebuilt automatically. Other kinds wait for an operator.
import { isDeepStrictEqual } from 'node:util';
import {
  asArgument,
  type Attachment,
  attachmentOf,
  findHolder,
  lostKey,
  readAttachmentsOf,
} from '../capture/attachments.ts';
import { attachAgainBriefly, hasPublishedNothing } from '../capture/by-source.ts';
import { saveKeyShape, readKeyColumns } from '../capture/key-shape.ts';
import { isRecordedKey, type KeyShape } from '../capture/keys.ts';
import { isLocked } from '../capture/pages.ts';
import { sourceHas } from '../capture/server.ts';
import type { TableShape } from '../capture/table.ts';
import { areUnrelated, isString, partsOf } from '../schema/types.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import type { DataType } from '../../messages/description.ts';
import { hasTable } from '../../messages/message-kind.ts';
import type { AttachedTable } from '../../messages/source-table.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { type Guard, hasChanged } from './hiding/guard.ts';
import { isNamed, type Matching } from './matching.ts';
import { concernsTable, TableProblem } from './problems.ts';
import type { Database } from '../../db/pool.ts';

type Guarded = Matching & { guard: Guard };
type KeyColumns = NonNullable<KeyShape['columns']>;

/** Compares a table's current key with the key previously published under this table name. Resolves with undefined if never attached. */
export async function compareKey(client: Database, shape: TableShape, entries: readonly AttachedTable[]) {
  const all = await readAttachmentsOf(client, shape);
  const own = attachmentOf(all, shape);
  const attachment = own ?? all.find(({ name }) => name === shape.name);
  if (!attachment?.key) return undefined;
  const { key, keyShape } = attachment;
  const columns = await readKeyColumns(client, shape);
  const isAutomatic = entries.every(({ kind }) => kind.copying?.create);
  const hasListedKey = isRecordedKey(shape.columns, shape.key, own ?? { key, keyNumbers: undefined });
  // Find any table that was attached under this name before. The copy still holds its rows, which have different message IDs from this table's.
  const displaced = all.find((one) => one !== attachment && one.name === shape.name && one.stem !== undefined);
  const isReplaced =
    (!!displaced && isAutomatic) ||
    (!hasListedKey && (!!own || !keyShape)) ||
    (!!keyShape && !isSameKey(keyShape, columns, isAutomatic));
  return { attachment, displaced, columns, isAutomatic, isReplaced, isListed: !!own && hasListedKey };
}

/** Whether a table still has the same key. In strict mode, replacing a key column with another of the same name counts as a change: values may differ. */
function isSameKey(
  { columns: before = [], wasRenamed, wasRetyped }: KeyShape,
  now: KeyColumns,
  isStrict: boolean,
): boolean {
  const isSame = (old: KeyColumns[number], n: number): boolean => {
    const column = now[n];
    if (!column || areUnrelated(old.type, column.type)) return false;
    // If a key column becomes a string, or its composite type gains or loses fields, the copy and the source may spell the same key
    // differently. Later deletes would then miss their rows.
    const becomesString = !isString(old.type) && isString(column.type);
    if (isStrict && ((wasRetyped && becomesString) || countFields(old.type) !== countFields(column.type))) return false;
    if (old.id === column.id) return true;
    const isSameTable = parseInt(old.id, 10) === parseInt(column.id, 10);
    return (
      old.name === column.name &&
      isString(old.type) === isString(column.type) &&
      !(isStrict && (isSameTable || wasRenamed))
    );
  };
  return before.length === now.length && before.every(isSame);
}

const countFields = (type: DataType): number =>
  partsOf(type).flatMap((one) => ('fields' in one ? one.fields : [])).length;

/** Updates the shape of a key that was not replaced, tracking whether a key column was ever renamed or retyped. */
function continued({ columns: before = [], wasRenamed, wasRetyped }: KeyShape, columns: KeyColumns): KeyShape {
  const baseOf = ({ type }: KeyColumns[number]) => partsOf(type).filter(({ is }) => is === 'base');
  const differs = (of: (column: KeyColumns[number]) => unknown) =>
    before.length > 0 && !isDeepStrictEqual(before.map(of), columns.map(of));
  return {
    columns,
    ...((wasRenamed ?? differs(({ name }) => name)) && { wasRenamed: true }),
    ...((wasRetyped ?? differs(baseOf)) && { wasRetyped: true }),
  };
}

/**
 * If a table's key was replaced, has all its rows republished. If a copied table was itself replaced, attaches the new table. Resolves with
 * true if that created triggers, so the caller must describe the table again. Rejects with a `TableProblem` if an operator has to act.
 */
export async function followKey(
  client: Database,
  shape: TableShape,
  entries: readonly AttachedTable[],
  matching: Guarded,
): Promise<boolean> {
  const { system, claims } = matching;
  const found = await compareKey(client, shape, entries);
  if (!found || (found.attachment.source ?? system) !== system) return false;
  const { attachment, displaced, columns, isAutomatic, isReplaced, isListed } = found;
  const { name, stem, source, keyShape } = attachment;
  if (!isListed) {
    const holder = await findHolder(client, attachment);
    // Do nothing if an operator has detached the table, or if the attachment now belongs to another config entry.
    if (stem === undefined || name !== shape.name || (holder && holder.name !== name && isNamed(matching, holder.name)))
      return false;
  }
  const isReleased = keyShape ? keyShape.isReleased : source === undefined;
  if (isReplaced && !isAutomatic && !isReleased && !(await hasPublishedNothing(client, attachment)))
    throw new TableProblem('unusable', adviceOf(shape, entries, system, attachment));
  if (!isListed) return (isReplaced || isAutomatic) && attachAgain(matching, attachment, isReplaced);
  if (isReplaced && !claims)
    throw new TableProblem(
      'not_attached',
      `${name} has a new key. Start its source, which then publishes all rows again`,
    );
  const now = isReplaced ? { columns } : continued(keyShape ?? {}, columns);
  if (!claims || (!isReplaced && isDeepStrictEqual(keyShape, now))) return false;
  // If another table used to have this name, mark it for republishing too, because rebuilding the copy takes its messages out of the balance.
  if (isReplaced && displaced) await saveKeyShape(client, displaced, {}, false);
  await saveKeyShape(client, attachment, now, isReplaced);
  if (isReplaced)
    matching.attaching?.logger.warn(
      { table: name },
      `all rows of ${name} will be published again, because it has a new key`,
    );
  return false;
}

async function attachAgain({ attaching, guard }: Guarded, attachment: Attachment, startsOver: boolean): Promise<true> {
  const { name } = attachment;
  const commands = ['detach', 'attach'].map((verb) => `order-ingestion ${verb} DATABASE_URL ${asArgument(name)}`);
  const problem = (why: string) =>
    new TableProblem(
      'not_attached',
      `${name} or its key was replaced, so it has to be attached again${why}. As its owner, run: ${commands.join(' && ')}`,
    );
  if (!attaching) throw problem(', which a running source does unless MIGRATE is off');
  // If the table has changed since we checked it for hidden values, start over. Once attached, a replacement table would never be checked.
  if (!(await sourceHas(attaching.pool, `select where ${guard.permitOf(name).isCurrent}`))) throw hasChanged(name);
  try {
    if (await attachAgainBriefly(attaching.pool, attachment, startsOver))
      attaching.logger.info({ table: name }, `attached ${name} again`);
    return true;
  } catch (error) {
    if (isLocked(error) || !(concernsTable(error) || error instanceof ConfigurationError)) throw error;
    throw problem(`, which has failed (${reasonOf(error)})`);
  }
}

function adviceOf(
  shape: TableShape,
  entries: readonly AttachedTable[],
  system: string,
  attachment: Attachment,
): string {
  const steps = entries.flatMap(({ kind }) => {
    if (!kind.copying || !hasTable(kind)) return `remove what kind ${kind.name} has stored`;
    return kind.copying.create ? [] : `empty ${tableOf(kind)} in the destination and give it that key`;
  });
  const { key } = attachment;
  return (
    `${lostKey(shape, { ...attachment, key: attachment.keyShape?.columns?.map(({ name }) => name) ?? key })}. Restore it. ` +
    `Or, to start over with the key (${shape.key.map(({ name, type }) => `${name} ${type}`).join(', ')})` +
    `, ${['let the consumers catch up', ...steps].join(', ')}, and run: order-ingestion retire ${system} ${asArgument(shape.name)}`
  );
}
