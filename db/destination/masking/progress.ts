// Records which hidden fields have been masked in the stored texts of each kind, and finds out what is left to do.
import { type ConfigSummary, hiddenIn } from '../../../messages/config-summary.ts';
import { escapeUnicode } from '../../../messages/failure.ts';
import type { Hide } from '../../../messages/hide.ts';
import { baseKindName } from '../../../messages/virtual-hosts.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { RUNNING } from '../status/presence.ts';

/** A process can write for this many milliseconds after it has last confirmed its config, and a commit can be that late. */
const MARGIN = 60_000;

export interface HidingKind {
  name: string;
  hide: Hide;
}

export interface Backlog extends HidingKind {
  /** The messages that have changed since then need masking. In epoch milliseconds, like all times here. */
  since: number;
  /** Whether a process that hides less is running. */
  isGrowing: boolean;
}

const epochOf = (time: string) => `floor(date_part('epoch', ${time}) * 1000)`;
const covers = (fields: Hide, hide: Hide) => hide.every((field) => fields.includes(field));

interface Progress {
  now: number;
  masked: { kind: string; fields: string; at: number }[];
  configs: { summary: string; seenAt: number; isRunning: boolean }[];
}

const PROGRESS = `
  select ${epochOf('now()')} as now,
         array(select json_build_object('kind', kind, 'fields', fields, 'at', ${epochOf('masked_at')}) from ingestion.masked_kinds) as masked,
         array(select json_build_object('summary', summary, 'seenAt', ${epochOf('c.seen_at')},
                                        'isRunning', exists (select from ${RUNNING} where config = c.id)) from ingestion.configs c) as configs`;

/** A kind has a backlog if its fields were never masked, or if a config that hides less has run since then, as it does during a deploy. */
export async function readBacklogs(
  pool: Pool,
  kinds: readonly HidingKind[],
): Promise<{ now: number; backlogs: Backlog[] }> {
  const [{ now, masked, configs } = { now: 0, masked: [], configs: [] }] = await rowsOf<Progress>(pool, PROGRESS);
  const versions = configs.flatMap(({ summary, ...config }) =>
    (JSON.parse(summary) as ConfigSummary).kinds.map((kind) => ({
      ...config,
      names: kind.names,
      hide: hiddenIn(kind),
    })),
  );
  const backlogs = kinds.flatMap(({ name, hide }) => {
    const passes = masked.filter(({ kind, fields }) => kind === name && covers(JSON.parse(fields) as Hide, hide));
    const since = Math.max(0, ...passes.map(({ at }) => at - MARGIN));
    const base = baseKindName(name);
    const lesser = versions.filter((one) => one.names.includes(base) && !covers(one.hide, hide) && one.seenAt > since);
    const isGrowing = lesser.some(({ isRunning }) => isRunning);
    return passes.length === 0 || lesser.length > 0 ? { name, hide, since, isGrowing } : [];
  });
  return { now, backlogs };
}

export async function noteMasked(pool: Pool, kinds: readonly HidingKind[], until: number): Promise<void> {
  await pool.query(
    `insert into ingestion.masked_kinds as k select kind, fields, to_timestamp($3::float8 / 1000)
       from unnest($1::text[], $2::text[]) as i (kind, fields) order by kind
         on conflict (kind, fields) do update set masked_at = greatest(k.masked_at, excluded.masked_at)`,
    [kinds.map(({ name }) => name), kinds.map(({ hide }) => escapeUnicode(JSON.stringify(hide.toSorted()))), until],
  );
}
