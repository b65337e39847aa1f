/** Quoting of names in commands that users paste into a shell. */

/** Returns `text` as one POSIX shell word, quoted if necessary. */
export function shellWord(text: string): string {
  return /^[\w.,:=@%+/-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
