import { createHmac } from 'node:crypto';
import { defineKind, Type } from 'order-ingestion/client';
import { InvalidSignatureError, isSameSignature, type Webhook } from 'order-ingestion/webhooks';

const slack: Webhook = ({ raw, headers, json }) => {
  const secret = process.env.SLACK_SIGNING_SECRET;
  if (!secret) throw new Error('SLACK_SIGNING_SECRET is not set');
  const time = Number(headers['x-slack-request-timestamp']);
  const expected = createHmac('sha256', secret).update(`v0:${time}:`).update(raw).digest('hex');
  const isRecent = Math.abs(Date.now() / 1000 - time) <= 300;
  if (!isRecent || !isSameSignature(headers['x-slack-signature'], `v0=${expected}`)) throw new InvalidSignatureError();

  const body = json() as { challenge?: string; event_id?: string; event?: { type: string } } | undefined;
  if (body?.challenge) return new Response(body.challenge);
  return { key: body?.event_id, type: body?.event?.type, data: body };
};

/** Logs messages that mention our Slack app. Slack is not a built-in sender, so the kind has a hook of its own. */
export const mention = defineKind({
  name: 'mention',
  data: Type.Object({ event: Type.Object({ channel: Type.String() }) }),
  http: { path: '/hooks/slack', webhook: slack },
  lane: { concurrency: 10 },
  on: { app_mention: ({ event }, { log }) => log.info(`mentioned in channel ${event.channel}`) },
});
