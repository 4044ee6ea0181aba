/**
 * Replaces U+0000, which a PostgreSQL text column cannot hold. Use this for text that only people
 * read, such as error messages and progress notes, where rejecting the write would do more harm
 * than altering the text.
 */
export function storableText<T extends string | null>(text: T): T {
  return (text?.replaceAll('\0', '\ufffd') ?? null) as T
}
