import { findPortHolder } from '../local/services/ports.ts';
import { reasonOf } from '../runtime/errors.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { faultOfLogin, splitLogin } from '../runtime/url-login.ts';
import { explainConnectionError } from './connection-errors.ts';
import { targetOf } from '../runtime/connection-errors.ts';
import type { Report } from './finding.ts';

/** The health check timeout, in milliseconds. */
const TIMEOUT = 5_000;

/** One of our processes, which may not be running. */
interface OurProcess {
  /** The process name, such as `consumer`. */
  name: string;
  url: string;
  /** The name of the setting that holds the port or URL. */
  setting: string;
  /** The Authorization header for a proxy. Credentials in the URL take precedence. */
  authorization?: string;
  /** The value of SOURCE_API_TOKEN, which may be empty. Only set for sources. */
  token?: string | undefined;
}

/** Whether a URL points to a loopback address. */
export const isHere = (url: string): boolean => /^(127\.|localhost$|\[::1\]$)/.test(new URL(url).hostname);

/** Asks a process whether it is ready. If a local process is not running, checks that its port is free. */
export async function checkProcess(report: Report, given: OurProcess): Promise<void> {
  const fault = faultOfLogin(given.url);
  if (fault) {
    report.problem(given.name, `its URL ${fault}`);
    return;
  }
  const { name, url, setting, token, authorization } = { ...given, ...splitLogin(given.url) };
  const { port } = new URL(url);
  let answer: { status?: string; reason?: string; message?: string } | undefined;
  try {
    const response = await fetch(`${url}/health/ready`, {
      headers: authorization ? { authorization } : {},
      signal: AbortSignal.timeout(responseTimeout(TIMEOUT)),
    });
    if ([502, 504].includes(response.status)) {
      report.warning(name, `the proxy at ${url} cannot reach it: start it, or check the proxy's upstream address`);
      return;
    }
    answer = (await response.json().catch(() => undefined)) as typeof answer;
  } catch (error) {
    const target = targetOf({ [setting]: 'set' }, setting, url, 80);
    if (isHere(url) && /ECONNREFUSED/.test(reasonOf(error)))
      report.ok(name, `not running on this machine; port ${port} is free`);
    else report.warning(name, explainConnectionError(error, target));
    return;
  }
  if (token !== undefined && (token || !authorization) && answer?.status !== undefined && (await isRefused(url, token)))
    report.problem(
      'access',
      `requires ${token ? 'another' : 'a'} token: set SOURCE_API_TOKEN to the same value as for the source`,
    );
  if (answer?.status === 'ready') report.ok(name, `runs at ${url} and is ready`);
  else if (answer?.status === 'not ready')
    report.problem(name, `runs at ${url}, but is not ready: ${answer.reason ?? 'it gives no reason'}`);
  else {
    const holder = isHere(url) ? await findPortHolder(Number(port)) : 'another program';
    report.warning(name, `port ${port} is in use by ${holder}: to run a ${name} here, set ${setting} to another port`);
  }
}

/** Checks whether a source rejects the token. Probes the OpenAPI document, which requires the token but not the database. */
async function isRefused(url: string, token: string): Promise<boolean> {
  const request = {
    method: 'HEAD',
    headers: { authorization: `Bearer ${token}` },
    signal: AbortSignal.timeout(responseTimeout(TIMEOUT)),
  };
  return (await fetch(`${url}/docs/json`, request).catch(() => undefined))?.status === 401;
}
