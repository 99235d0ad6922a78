import type { TProperties, TSchema } from 'typebox';
import { orderLauncherSettings, orderSourceSettings, shopSettings } from '../config/order-settings.ts';
import { GIVEN_BY_LAUNCHER } from '../runtime/data-folder.ts';
import { port } from '../runtime/setting-schemas.ts';
import * as groups from '../runtime/settings.ts';
import { launcherSettings } from '../runtime/launcher-settings.ts';
import { DEFAULT_PORTS } from './teams/places.ts';

type Section = [heading: string, settings: TProperties];

const CORE: Section[] = [
  ['The command start: Docker or local programs, ports on this machine, number of consumers', launcherSettings],
  ['Every process', groups.processSettings],
  ['Every process that uses a database', groups.databaseSettings],
  ['Every process that uses RabbitMQ', groups.rabbitmqSettings],
  ['Sources', groups.sourceSettings],
  ['Consumer and web process', groups.destinationSettings],
  ['Consumer', groups.consumerSettings],
  ['Attempt log (written by the consumer, read by the web process)', groups.attemptLogSettings],
  ['Web process', groups.webSettings],
  ['Kafka relay', groups.kafkaRelaySettings],
];
const ORDERS: Section[] = [
  ['Sources of orders', orderSourceSettings],
  ['The command start, for orders', orderLauncherSettings],
  ['The shop', shopSettings],
];

const TEAMS: Section = [
  'The services of other teams, and their desk',
  {
    TEAMS_DESK_PORT: port(DEFAULT_PORTS.desk, 'The desk of the teams.'),
    TEAMS_SERVICES_PORT: port(DEFAULT_PORTS.services, 'The services of the teams.'),
  },
];

type Described = TSchema & { description?: string; default?: unknown; example?: string; enum?: unknown[] };

function linesOf([name, schema]: [string, Described]): string {
  const { description = '', example, enum: allowed } = schema;
  const preset: unknown = schema.default ?? '';
  const choice = allowed ? ` One of ${allowed.join(', ')}.` : '';
  const isAssigned = [...GIVEN_BY_LAUNCHER, 'REDIS_URL'].includes(name);
  const notes = `${example ? ' This is an example, not the default.' : ''}${isAssigned ? ' (The command start sets this itself.)' : ''}`;
  return `# ${description}${choice}${notes}\n# ${name}=${example ?? String(preset)}`;
}

function listOf(what: string, sections: readonly Section[]): string {
  const texts = sections.map(([heading, settings]) =>
    [`# ---- ${heading}`, ...Object.entries(settings).map(linesOf)].join('\n'),
  );
  return `# ${what}, with their defaults. To change one, copy its line to .env and remove the #.\n\n${texts.join('\n\n')}\n`;
}

/** Maps each generated settings file to its contents. The files in `docs/` ship with the package. */
export const SETTING_LISTS = {
  '.env.example': listOf('All settings of the demonstration', [...CORE, ...ORDERS, TEAMS]),
  'docs/settings.env': listOf('All settings', CORE),
  'docs/orders/settings.env': listOf('The settings that orders and the shop add', ORDERS),
};
