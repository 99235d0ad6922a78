/** The result of one check. */
export interface Finding {
  /** The server or component that was checked, such as `RabbitMQ` or `destination database`. */
  subject: string;
  /** The stable name of the check, such as `login`. */
  check: string;
  /** `problem`: something is broken and must be fixed. `warning`: something works but could be improved. `skipped`: the check could not run or does not apply. */
  status: 'ok' | 'warning' | 'problem' | 'skipped';
  /** Describes the result, and suggests a fix if one is needed. */
  message: string;
}

/** Collects the findings about one subject. */
export type Report = Record<Finding['status'], (check: string, message: string) => void>;

export function createReport(subject: string, findings: Finding[]): Report {
  const add = (status: Finding['status']) => (check: string, message: string) =>
    void findings.push({ subject, check, status, message });
  return { ok: add('ok'), warning: add('warning'), problem: add('problem'), skipped: add('skipped') };
}
