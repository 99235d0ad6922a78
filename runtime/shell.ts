/** Quotes a word for a shell. Bash and Zsh turn the escapes of a control character back into its bytes. */
export function shellWord(word: string): string {
  if (/^[\w./][\w./-]*$/.test(word)) return word;
  if (!/[\p{C}\p{Zl}\p{Zp}]/u.test(word)) return `'${word.replaceAll("'", String.raw`'\''`)}'`;
  return `$'${word.replace(/[^\w.]/gu, (one) => Buffer.from(one).toString('hex').replace(/../g, '\\x$&'))}'`;
}
