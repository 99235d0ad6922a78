import { describeQueues } from '../../apis/web/desk/describe.ts';
import { sendsInFeedTask } from '../../apis/web/desk/feed.ts';
import { noticesOfPatterns, sourcesOfDesk } from '../../apis/web/desk/sources.ts';
import type { WebPart } from '../../apis/web/plugin.ts';
import { noticesOfCopies } from '../../apis/web/desk/discarded-copies.ts';

export const deskPart: WebPart = {
  sources: sourcesOfDesk,
  describeQueues,
  feedTask: sendsInFeedTask,
  async noticesOfQueues(kinds, env, pool) {
    return (await Promise.all([noticesOfPatterns(kinds, env, pool), noticesOfCopies(kinds, env, pool)])).flat();
  },
};
