import type { LetterChecker } from '../../../desk/edit/checker.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { rememberingAll } from '../../../runtime/remembering.ts';

/** Returns a function that finds the checker of a kind by its name, and remembers it. The kinds of jobs have none, and never load its code. */
export const checkersIn = (kinds: Kinds, env: NodeJS.ProcessEnv | undefined) =>
  rememberingAll(async (name: string): Promise<LetterChecker | undefined> => {
    const kind = kinds.get(name);
    if (!kind?.sendsBack || !env) return undefined;
    const { createChecker } = await import('../../../desk/edit/checker.ts');
    return createChecker(kind, kind.sendsBack, { kinds, env });
  });
