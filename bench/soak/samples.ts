/** Reads the sizes of all stores, and checks the books and the stored data with queries of its own. */
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { expectFigures } from '../result.ts';
import type { System } from '../system.ts';
import { fateOf, GROUPS, hasFollowUp } from './plan.ts';

/** By store and unit, such as `destination messages, rows`. */
export type Sizes = Map<string, number>;

const TABLES = `
  select relname as name, pg_total_relation_size(oid)::float8 / 1024 as kilobytes,
         (xpath('//count/text()', query_to_xml(format('select count(*) from %s', oid::regclass), false, true, '')))[1]::text::float8 as rows
    from pg_class where relkind = 'r' and relnamespace::regnamespace::text in ('ingestion', 'ingestion_log') order by 1`;

export async function readSizes({ urls }: System, managementUrl: string): Promise<Sizes> {
  const sizes: Sizes = new Map();
  const databases = { destination: urls.endput, source: urls.sources[0] ?? '', log: urls.attemptLog };
  for (const [database, url] of Object.entries(databases))
    for (const table of await queryOnce<{ name: string; kilobytes: number; rows: number }>(url, TABLES))
      sizes.set(`${database} ${table.name}, rows`, table.rows).set(`${database} ${table.name}, KiB`, table.kilobytes);
  const queues = await callManagement(managementUrl, `/queues${new URL(urls.rabbitmq).pathname}`);
  for (const { name, messages = 0 } of queues as { name: string; messages?: number }[])
    sizes.set(`queue ${name}, messages`, messages);
  return sizes;
}

const TOTALS = '(table ingestion.totals union all table ingestion.totals_changes) t';

/** Rejects unless the totals equal the rows plus those that retention has deleted. One statement sees one moment. */
export async function checkBooks({ urls }: System): Promise<{ stored: number; deleted: number }> {
  const [books] = await queryOnce<Record<'stored' | 'deleted' | 'wrongTotals' | 'lostFollowUps', number>>(
    urls.endput,
    `select (select coalesce(sum(messages), 0)::float8 from ${TOTALS} where state = 'stored' and kind <> 'carts') as stored,
            (select coalesce(sum(messages), 0)::float8 from ingestion.forgotten) as deleted,
            (select count(*)::int from (
               select from (select kind, source, state, messages from ${TOTALS}
                            union all select kind, source, state, -messages from ingestion.forgotten
                            union all select kind, source, state, -count(*) from ingestion.messages group by 1, 2, 3) b
                group by kind, source, state having sum(messages) <> 0) wrong) as "wrongTotals",
            ((select coalesce(sum(received), 0) from ingestion.received_totals)
              - (select coalesce(sum(messages), 0) from ${TOTALS} where kind = 'follow_up'))::int as "lostFollowUps"`,
  );
  const { stored = 0, deleted = 0, wrongTotals = NaN, lostFollowUps = NaN } = books ?? {};
  expectFigures({ wrongTotals: 0, lostFollowUps: 0 }, { wrongTotals, lostFollowUps });
  return { stored, deleted };
}

/** Rejects unless each message with a number below `sent` has had the effect that its fate calls for, once and in the order of its group. */
export async function checkEffects({ urls }: System, sent: number): Promise<void> {
  const numbers = [...Array(sent).keys()].filter((n) => fateOf(n) !== 'discarded');
  const expected = { plain: numbers, request: numbers, ordered: numbers, follow_up: numbers.filter(hasFollowUp) };
  for (const [kind, wanted] of Object.entries(expected)) {
    const rows = await queryOnce<{ n: number }>(urls.endput, 'select n from effects where kind = $1 order by n', [
      kind,
    ]);
    const [total] = await queryOnce<{ stored: number }>(
      urls.endput,
      `select sum(messages)::int as stored from ${TOTALS} where kind = $1 and state = 'stored'`,
      [kind],
    );
    const wrong = rows.filter(({ n }, index) => n !== wanted[index]).length;
    expectFigures(
      { [kind]: wanted.length, total: wanted.length, wrong: 0 },
      { [kind]: rows.length, total: total?.stored ?? 0, wrong },
    );
  }
  const early = await queryOnce(
    urls.endput,
    `select from (select place, lag(place) over (partition by n % ${GROUPS} order by n) as previous from effects where kind = 'ordered') e
      where place < previous`,
  );
  const digest = `select md5(string_agg(c::text, ',' order by id)) as digest from carts c`;
  const [copy, original] = await Promise.all([urls.endput, urls.sources[0] ?? ''].map((url) => queryOnce(url, digest)));
  const differingCopies = Number(JSON.stringify(copy) !== JSON.stringify(original));
  expectFigures({ early: 0, differingCopies: 0 }, { early: early.length, differingCopies });
}
