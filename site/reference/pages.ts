import { alertsPage } from './alerts.ts';
import { commandsPage } from './commands.ts';
import { limitsPage } from './limits.ts';
import { metricsPage } from './metrics.ts';
import { problemsPage } from './problems.ts';
import { settingsPage } from './settings.ts';
import { statesPage } from './states.ts';

/** Maps the path of each page of the reference, except those of the API, to its text. */
export const pages = (): Record<string, string> => ({
  'docs/reference/commands.md': commandsPage(),
  'docs/reference/settings.md': settingsPage(),
  'docs/reference/problems.md': problemsPage(),
  'docs/reference/metrics.md': metricsPage(),
  'docs/reference/alerts.md': alertsPage(),
  'docs/reference/states.md': statesPage(),
  'docs/reference/limits.md': limitsPage(),
});
