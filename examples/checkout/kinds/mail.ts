import { defineKind, InvalidMessageError, RetryLater, Unavailable } from 'order-ingestion/client';
import { z } from 'zod';

export const mail = defineKind({
  name: 'mail',
  data: z.object({ to: z.email(), subject: z.string().default('Hello') }),
  lane: { concurrency: 10 },
  handle: async (data, { messageId, signal, log }) => {
    const { ok, status, headers } = await fetch(process.env.MAIL_URL ?? 'http://127.0.0.1:8025/send', {
      method: 'POST',
      // An attempt may run twice. With this key, the service can recognize the second request.
      headers: { 'content-type': 'application/json', 'idempotency-key': messageId },
      body: JSON.stringify(data),
      signal,
    });
    if (status === 422) throw new InvalidMessageError(`the mail service refuses ${data.to}`);
    if (status === 429) throw new RetryLater(headers.get('retry-after') ?? '10s');
    if (status === 503) throw new Unavailable('the mail service');
    if (!ok) throw new Error(`the mail service answered with status ${status}`);
    log.info({ to: data.to }, 'sent');
  },
});
