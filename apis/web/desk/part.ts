import { noticesOfCopies } from '../../../plugins/desk/migrations/discarded-copies.ts';
import type { WebPart } from '../plugin.ts';
import { describeQueues } from './describe.ts';
import { sendsInFeedTask } from './feed.ts';

export const deadLettersPart: WebPart = { describeQueues, feedTask: sendsInFeedTask, noticesOfQueues: noticesOfCopies };
