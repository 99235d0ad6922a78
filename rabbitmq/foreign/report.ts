// Helpers for the reports that a web process makes about other programs' queues.
import { type Hazard, obstacleIn } from '../hazards/hazard.ts';
import type { Surveyor, View } from '../survey.ts';
import { inTime } from '../../runtime/abort.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';

export interface QueueReport {
  state: 'readable' | 'missing' | 'unreachable' | 'unsupported';
  backlog: number | null;
  hazards?: Hazard[];
  /** Set if the report is about all queues of this kind's virtual host. */
  kind?: string;
  /** Set if a pattern has matched the queue, which is then a separate source. */
  match?: { name: string; source: string };
}

/** A finding about a queue that a pattern matches. The texts are sentences without a period. A note only has a `queue` if it says nothing about any other. */
export type QueueNotice =
  { is: 'note'; text: string; queue?: string } | { is: 'never died'; queue: string; messages: number; remedy: string };

/** If a survey takes longer than this many milliseconds, the previous one is used. */
const SURVEY_TIMEOUT = 2_000;

/** A failed survey is not reused, because it would blame the management API once the broker is back from an outage. */
export async function viewOf(surveyor: Surveyor): Promise<View> {
  const reuseFor = surveyor.last().error === undefined ? undefined : 0;
  return (await inTime(surveyor.read(undefined, reuseFor), responseTimeout(SURVEY_TIMEOUT))) ?? surveyor.last();
}

export const reportOf = (backlog: number | undefined, hazards: Hazard[]): QueueReport =>
  obstacleIn(hazards)?.verdict === 'refuse'
    ? { state: 'unsupported', backlog: null, hazards }
    : { state: backlog === undefined ? 'unreachable' : 'readable', backlog: backlog ?? null, hazards };
