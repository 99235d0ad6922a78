/** Whether a name matches a pattern that has been split at its wildcards. A regular expression could take very long to backtrack. */
export function fits([first = '', ...parts]: readonly string[], name: string): boolean {
  const last = parts.pop();
  if (last === undefined) return name === first;
  let at = first.length;
  for (const part of parts) at = name.includes(part, at) ? name.indexOf(part, at) + part.length : Infinity;
  return name.startsWith(first) && name.endsWith(last) && at + last.length <= name.length;
}
