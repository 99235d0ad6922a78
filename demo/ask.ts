import { UserError } from '../local/user-error.ts';
import { reasonOf } from '../runtime/errors.ts';

/** Returns a function that calls an API of the running system, and resolves with its JSON. It throws a `UserError` if a request fails. */
export const askWith =
  (token?: string) =>
  async (method: string, url: string, body?: object): Promise<unknown> => {
    const headers = {
      ...(body && { 'content-type': 'application/json' }),
      ...(token && { authorization: `Bearer ${token}` }),
    };
    const answer = await fetch(url, { method, headers, ...(body && { body: JSON.stringify(body) }) }).catch(
      (error: unknown) => {
        throw new UserError(
          `No answer to ${method} ${url} (${reasonOf(error)}). Is the system running (make start_with_logs)?`,
        );
      },
    );
    if (!answer.ok) throw new UserError(`${method} ${url} failed with status ${answer.status}: ${await answer.text()}`);
    return answer.json();
  };
