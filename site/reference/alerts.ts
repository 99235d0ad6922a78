import { parse } from 'yaml';
import { block, code, page, prose, readSource } from './text.ts';

interface Rule {
  alert: string;
  expr: string;
  for?: string;
  labels: { severity: string };
  annotations: { summary: string; description: string; action: string };
}

const VALUES: Record<string, string> = {
  humanizeDuration: 'DURATION',
  humanizeTimestamp: 'TIME',
  humanizePercentage: 'PERCENT',
};

/** Replaces the templates of Prometheus with placeholders such as `LANE`. */
const filled = (text: string): string =>
  prose(
    text
      .replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, (_, label: string) => code(label.toUpperCase()))
      .replaceAll(/\{\{ \$value(?: \| (\w+))? \}\}/g, (_, format?: string) => code(VALUES[format ?? ''] ?? 'N')),
  );

const sectionOf = ({ alert, expr, for: time, labels, annotations }: Rule): string[] => [
  `## ${alert}`,
  `${filled(annotations.summary)} ${filled(annotations.description)}`,
  `**What to do:** ${prose(annotations.action)}`,
  `Severity: ${code(labels.severity)}. It fires ${time ? `once this has held for ${code(time)}` : 'as soon as this holds'}:`,
  block('text', expr.trimEnd()),
];

export function alertsPage(): string {
  const { groups } = parse(readSource('monitoring/alerts.yml')) as { groups: { rules: Rule[] }[] };
  return page(
    'monitoring/alerts.yml',
    'Alert rules',
    'These are the rules for Prometheus in [alerts.yml](../../charts/order-ingestion/alerts.yml), which use our [metrics](metrics.md). [Alerts](../alerts.md) explains how to load them.',
    block('yaml', 'rule_files: [node_modules/order-ingestion/charts/order-ingestion/alerts.yml]'),
    'The severity `critical` means that work has stopped or data is wrong, and `warning` means that someone should investigate. Placeholders such as `LANE` stand for the values in the alert.',
    ...groups.flatMap(({ rules }) => rules).flatMap(sectionOf),
  );
}
