// The examples in `--help` and in docs/reference/commands.md.
import type { Command } from 'commander';

const ID = '7d1c0a52-3f6e-4b19-a4c7-5e20d9f1b833';
const BILLING = 'postgres://app@db.example/billing';

/** Maps each command to the arguments of its examples. A test checks that none is missing, and that the options exist. */
export const EXAMPLES: Record<string, readonly string[]> = {
  init: ['--no-broker', `--from ${BILLING} --dry-run`],
  start: ['--watch'],
  stop: [''],
  logs: [''],
  clean: [''],
  consumer: ['--lanes payments', '--until-idle --max-time 50s'],
  web: [''],
  desk: [
    '',
    `--take '*' --retry 10s,1m,10m`,
    `--take 'billing.*' --watch 5m`,
    `--vhost '*' --take '*' --retry 1m --no-retry 'payments.*'`,
    `--take '*' --leave 'legacy.*' --team 'billing=billing.*,*@billing' --dry-run`,
    '--config desk.config.ts',
    '--give-back --yes',
  ],
  source: ['billing'],
  'kafka-relay': [''],
  status: ['--kind welcome', `--queue 'billing.*'`],
  'dead-letters causes': ['--since 1h'],
  'dead-letters list': ['--kind welcome --search timeout'],
  'dead-letters queues': [''],
  'dead-letters show': [`${ID} --body > body.json`],
  'dead-letters explain': ['--queue billing', '--queue billing --sample 30s'],
  'dead-letters export': ['--kind welcome > letters.jsonl'],
  'dead-letters redrive': [
    '--kind welcome --canary --wait',
    '--all --dry-run',
    '--queue billing --state dead,retrying --limit 100',
  ],
  'dead-letters discard': [`${ID} --comment 'The account was closed'`],
  'dead-letters restore': [ID],
  'dead-letters edit': [
    '--queue billing --where body.qty:present --rename body.qty=body.quantity --dry-run',
    '--from fixed.jsonl --canary --wait',
    `${ID} body.json --wait`,
  ],
  'dead-letters rebuild': ['--wait'],
  'operations list': ['--kind welcome'],
  'operations show': [`${ID} --wait`],
  'operations pause': [ID],
  'operations resume': [`${ID} --timeout 10m`],
  'operations cancel': [ID],
  'retries list': [''],
  'retries pause': [`--queue billing --comment 'The database is being restored'`],
  'retries stop': [`--queue 'billing.*'`],
  'retries resume': ['--queue billing'],
  'known list': [''],
  'known add': [`--queue mail --where 'body.to~@test.' --note 'Test accounts, OPS-12' --for 7d`],
  'known remove': [ID],
  'lanes list': [''],
  'lanes pause': ['welcome'],
  'lanes resume': ['welcome'],
  'groups blocked': [''],
  'groups held': [''],
  'groups release': [ID],
  'messages list': ['--kind welcome --state retrying'],
  'messages find': ['ada@example.com'],
  'messages show': [ID],
  'messages scheduled': ['--kind reminder'],
  'messages running': [''],
  'messages cancel': [ID],
  'messages run': [ID],
  'messages retry': ['--kind welcome --rate 50'],
  'schedules run': ['report'],
  erase: [`--kind welcome --key ada@example.com --reason 'Request 1042' --dry-run`],
  audit: ['--limit 100'],
  attach: [`${BILLING} public.invoices`, `${BILLING} 'public.*' --dry-run`],
  detach: [`${BILLING} public.invoices`],
  verify: ['public.invoices --repair'],
  republish: ['public.invoices --from 1000 --to 2000 --wait'],
  balance: [''],
  retire: ['billing public.invoices --dry-run'],
  'import-queue': ['billing.dlq --kind invoice --dry-run'],
  doctor: ['', `--take '*' --retry 10s,1m,10m`],
  migrate: ['--dry-run'],
  grants: ['sender app --apply'],
  'notify test': ['slack'],
  'desk-user': ['add ada --role operator', 'add grace --role operator --team billing'],
  'token create': ['deploy --role operator --expires 1y', 'billing-ci --role viewer --team billing'],
  'token list': [''],
  'token revoke': ['deploy'],
  'recovery take-over': [''],
  'recovery forget-broker': [''],
  'recovery replace-broker': ['dead-letters'],
  'recovery done': [''],
  'recovery pause-copy': [''],
  'recovery write-off': ['webhook:payment 3'],
  'recovery redrive': [ID],
  libraries: ['--lockfile'],
};

/** Returns the words that call a command, such as `lanes pause`. */
export const pathOf = (command: Command): string =>
  command.parent?.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();

export const examplesOf = (path: string): string[] =>
  (EXAMPLES[path] ?? []).map((words) => `npx order-ingestion ${path} ${words}`.trim());

export function addExamples(parent: Command): void {
  for (const command of parent.commands) {
    const lines = examplesOf(pathOf(command)).map((line) => `  ${line}`);
    if (lines.length > 0)
      command.addHelpText('after', ['', lines.length > 1 ? 'Examples:' : 'Example:', ...lines].join('\n'));
    addExamples(command);
  }
}
