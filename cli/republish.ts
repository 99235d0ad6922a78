import { Command } from 'commander';
import type { RepublishOptions, RepublishReport } from '../apis/verify/republish.ts';
import { counted, createProgress } from '../runtime/progress.ts';
import { openProject } from './project.ts';

const collect = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

export const republish = new Command('republish')
  .description('publishes a table again, or a range of its keys')
  .argument('<table>', 'the name of a table, such as public.invoices')
  .option('--source <name>', 'the source, if several have such a table')
  .option('--kind <name>', 'the kind that --rerun and --wait apply to, if the table feeds several')
  .option('--from <value>', 'the first key. Repeat it for each column of a composite key', collect)
  .option('--to <value>', 'the last key. Repeat it for each column of a composite key', collect)
  .option('--rerun', 'also processes unchanged rows: a handler runs again, and a copy writes them again')
  .option('--wait', 'waits until the rows are processed')
  .addHelpText(
    'after',
    '\nThe request is stored in the source database, and stays in effect if you stop waiting.\n' +
      'New changes keep flowing while a whole table is published, but wait behind the keys of a range.\n' +
      'Exit code: 0 on success, 1 if the request failed or --wait finds dead letters, 2 if the rows stop making progress.',
  )
  .action(async (table: string, options: Omit<RepublishOptions, 'table'>) => {
    const { env, config } = await openProject();
    const { runRepublish } = await import('../apis/verify/republish.ts');
    const progress = createProgress();
    const report = await runRepublish(env, config, {
      ...options,
      table,
      onProgress: ({ rows, of }) =>
        progress.show(
          `published ${rows.toLocaleString('en-US')} of about ${counted(of, 'row')}`,
          rows / Math.max(1, of),
        ),
    }).finally(() => progress.clear());
    process.stdout.write(`${textOf(report, options)}\n`);
    process.exitCode = report.waited_for ? 2 : report.dead ? 1 : 0;
  });

function textOf(
  { source, table, kinds, rows, waited_for: reason, dead = 0 }: RepublishReport,
  { from, to, rerun }: Omit<RepublishOptions, 'table'>,
): string {
  const isRange = from !== undefined || to !== undefined;
  if (isRange && rows === 0) return `${table} has no rows in this range.`;
  const what = `${isRange ? counted(rows, 'row') : 'all rows'} of ${table}`;
  const hint = rerun ? '' : ' Consumers skip the rows that have not changed, unless you add --rerun.';
  if (reason === undefined)
    return `Source ${source} will publish ${what} again${rerun ? `, and ${kinds.join()} will process them again` : ''}.${hint}`;
  if (reason !== null)
    return `NOT FINISHED, because ${reason}. The request stays in effect, so you need not repeat it.`;
  const letters = dead > 0 ? `\nThe desk shows ${counted(dead, 'dead letter')} of ${kinds.join(', ')}.` : '';
  return `Source ${source} has published ${what} again${rerun ? `, and ${kinds.join()} has processed them again` : ''}.${hint}${letters}`;
}
