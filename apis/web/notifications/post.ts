// Posts a report to a channel. The channel's URL is a secret, so it never appears in results or errors.
import type { ConfiguredChannel } from '../../../messages/channels.ts';
import { fieldsOf } from '../../../messages/body.ts';
import { parseRetryAfter } from '../../../messages/failure.ts';
import { follow } from '../../../runtime/abort.ts';
import { isSecret, signatureOf, standardKeyOf } from '../../../runtime/signatures.ts';
import { splitLogin } from '../../../runtime/url-login.ts';
import type { Report } from './report.ts';
import { slackMessageOf } from './slack.ts';

/**
 * `unavailable` is a transient failure. `refused` means that an operator must fix the channel. `rejected` means that the receiver won't
 * accept this particular request.
 */
export type Posted =
  | { outcome: 'sent' }
  | {
      outcome: 'unavailable' | 'refused' | 'rejected';
      problem: string;
      /** In milliseconds. */
      retryAfter?: number | undefined;
    };

/** In milliseconds. */
export const POST_TIMEOUT = 15_000;
const LONGEST_RETRY_AFTER = 24 * 3_600_000;

interface Envelope {
  /** Stable across retries. */
  id: string;
  createdAt: Date;
}

/** Never rejects. Assumes that the channel's credentials are valid. */
export async function post(
  channel: ConfiguredChannel,
  report: Report,
  envelope: Envelope,
  stop?: AbortSignal,
): Promise<Posted> {
  const timeout = AbortSignal.timeout(POST_TIMEOUT);
  const { signal, release } = follow(timeout, ...(stop ? [stop] : []));
  try {
    const { url, ...request } = requestOf(channel, report, envelope);
    const response = await fetch(url, { ...request, method: 'POST', redirect: 'manual', signal });
    const explanation = await explanationIn(response, channel).catch(() => '');
    return response.ok ? { outcome: 'sent' } : failureOf(response, explanation);
  } catch (error) {
    // Report only the error code, because the error message may contain the URL.
    const { code } = fieldsOf(fieldsOf(error).cause);
    const problem = timeout.aborted
      ? `the receiver did not respond within ${POST_TIMEOUT / 1_000} s`
      : `the request failed${typeof code === 'string' ? ` with ${code}` : ''}`;
    return { outcome: 'unavailable', problem };
  } finally {
    release();
  }
}

function requestOf({ type, credentials }: ConfiguredChannel, report: Report, { id, createdAt }: Envelope) {
  const { url: given = '', secrets } = credentials();
  const { url, ...login } = splitLogin(given);
  const headers = { 'content-type': 'application/json', 'user-agent': 'order-ingestion', ...login };
  if (type === 'slack') return { url, headers, body: JSON.stringify(slackMessageOf(report)) };

  const { event, title, items, more } = report;
  const troubles = items.map(({ fields, summary, url, command }) => ({ ...fields, summary, url, command }));
  const body = JSON.stringify({ type: event, timestamp: createdAt, data: { title, url: report.url, troubles, more } });
  const time = String(Math.floor(Date.now() / 1_000));
  const signatures = secrets
    .filter(isSecret)
    .map((secret) => `v1,${signatureOf(standardKeyOf(secret), `${id}.${time}.`, Buffer.from(body), 'base64')}`);
  const signed = { 'webhook-id': id, 'webhook-timestamp': time, 'webhook-signature': signatures.join(' ') };
  return { url, headers: { ...headers, ...signed }, body };
}

/** Extracts Slack's error code, such as `channel_is_archived`. Other response bodies are ignored, because they may echo the request. */
async function explanationIn({ ok, body }: Response, { type }: ConfiguredChannel): Promise<string> {
  const reader = (body as ReadableStream<Uint8Array> | null)?.getReader();
  const chunk = !ok && type === 'slack' ? (await reader?.read())?.value : undefined;
  await reader?.cancel();
  const text = Buffer.from(chunk ?? []).toString('latin1', 0, 100);
  return /^[a-z]+(_[a-z]+){1,6}$/.test(text) ? ` (${text})` : '';
}

function failureOf({ status, headers }: Response, explanation: string): Posted {
  const problem = `the receiver responded with status ${status}${explanation}`;
  const wanted = parseRetryAfter(headers.get('retry-after') ?? '');
  const retryAfter = wanted && Math.min(wanted, LONGEST_RETRY_AFTER);
  if (status >= 500 || [408, 425, 429].includes(status)) return { outcome: 'unavailable', problem, retryAfter };
  if (status < 400)
    return { outcome: 'refused', problem: `${problem}. Redirects are not followed, so use the final URL` };
  const outcome = [400, 413, 422].includes(status) ? 'rejected' : 'refused';
  return { outcome, problem: `${problem}. Check the URL of the channel, and its secret if it has one`, retryAfter };
}
