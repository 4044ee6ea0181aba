/**
 * Replaces U+0000, which no text column of PostgreSQL can hold. Use it for texts that only people
 * read, such as error messages and progress notes, where a refusal would do more harm.
 */
export function storableText<T extends string | null>(text: T): T {
  return (text?.replaceAll('\0', '\ufffd') ?? null) as T
}
