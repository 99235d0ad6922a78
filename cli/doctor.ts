import { styleText } from 'node:util';
import { Command } from 'commander';
import type { Config } from '../config/define.ts';
import { resolvePrefixed } from '../config/settings.ts';
import { loadProjectSettings, readDotEnv } from '../config/project-settings.ts';
import type { Finding } from '../doctor/finding.ts';
import { ROOT } from '../runtime/data-folder.ts';
import { checkDeskFlags, configOption, type DeskFlags, withDeskFlags } from './desk/flags.ts';
import { openProject } from './project.ts';
import { isError } from '../runtime/errors.ts';

type Flags = DeskFlags & { config?: string };

export const doctor = withDeskFlags(new Command('doctor'))
  .description('checks the settings and every server that they name, and says what to do')
  .addOption(configOption('checks desk --config with this file'))
  .option('--json', 'prints the findings as JSON')
  .addHelpText(
    'after',
    '\nThe command changes nothing. With the flags of desk, it checks that command instead of a config.\nExit code: 0 if there are no problems, 1 if something has to be fixed. Warnings do not count.',
  )
  .action(async ({ json = false, ...flags }: Flags & { json?: boolean }) => {
    checkDeskFlags(flags);
    const ofFile = readDotEnv().warnings.map((message): Finding => ({
      subject: 'settings',
      check: 'settings',
      status: 'warning',
      message,
    }));
    const findings = [...ofFile, ...(await ((await isOfDesk(flags)) ? examineDesk(flags) : examineProject()))];
    const ok = findings.every(({ status }) => status !== 'problem');
    process.stdout.write(json ? `${JSON.stringify({ ok, findings }, undefined, 2)}\n` : textOf(findings));
    process.exitCode = ok ? 0 : 1;
  });

/** Fallback for an invalid config, so that the settings and server connections can still be checked. */
const NO_CONFIG: Config = {
  kinds: new Map(),
  sources: {},
  listeners: [],
  settings: {},
  programs: {},
  notify: [],
  teams: new Map(),
  compose: undefined,
  warnings: [],
};

/** Without a config, only `desk` can use a broker. */
async function isOfDesk({ take, vhost, config }: Flags): Promise<boolean> {
  const { findConfig } = await import('../config/toolchain.ts');
  const hasBroker = Boolean(resolvePrefixed({ ...readDotEnv().values, ...process.env }).RABBITMQ_URL);
  return (take ?? vhost ?? config) !== undefined || (hasBroker && findConfig(ROOT) === undefined);
}

async function examineDesk(flags: Flags): Promise<Finding[]> {
  return (await import('./desk/doctor.ts')).examineDesk(
    { take: ['*'], ...flags },
    loadProjectSettings(false, { isQuiet: true }),
  );
}

async function examineProject(): Promise<Finding[]> {
  const { runDoctor } = await import('../doctor/doctor.ts');
  try {
    const { env, config } = await openProject(false, { isQuiet: true });
    return await runDoctor(env, config);
  } catch (error) {
    if (!(isError(error) && 'code' in error && error.code === 'CONFIGURATION_INVALID')) throw error;
    const fault: Finding = { subject: 'config', check: 'config', status: 'problem', message: error.message };
    return [fault, ...(await runDoctor(resolvePrefixed(process.env), NO_CONFIG))];
  }
}

const COLORS = { ok: 'green', warning: 'yellow', problem: 'red', skipped: 'gray' } as const;

function textOf(findings: readonly Finding[]): string {
  const width = Math.max(...findings.map(({ subject }) => subject.length));
  const lines = findings.map(({ subject, status, message }) => {
    const mark = styleText(COLORS[status], status.padEnd(7), { stream: process.stdout });
    return `${mark}  ${subject.padEnd(width)}  ${message.replaceAll('\n', `\n${' '.repeat(width + 11)}`)}\n`;
  });
  const counted = (status: Finding['status']) => {
    const count = findings.filter((finding) => finding.status === status).length;
    return `${count} ${status}${count === 1 ? '' : 's'}`;
  };
  return `${lines.join('')}\n${counted('problem')}, ${counted('warning')}\n`;
}
