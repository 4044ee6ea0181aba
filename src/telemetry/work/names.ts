/** Removes the particulars from names and errors, so that similar ones share a row of the table. */

/** Longer names and error messages are cut. */
export const NAME_CHARACTERS_MAX = 200

/**
 * Matches a part of a name that is an id: a UUID, a number, or eight or
 * more letters and digits with at least two digits. Short words such as `v2` and `s3` stay.
 */
const IDS =
  /(?<![a-z\d])(?:[a-f\d]{8}(?:-[a-f\d]{4}){3}-[a-f\d]{12}|\d+|(?=[a-z]*\d[a-z]*\d)[a-z\d]{8,})(?![a-z\d])|(?<=[a-z])\d{3,}(?![a-z\d])/gi

/**
 * Matches quoted text, addresses, ids, long numbers and measured values. Codes such as 550 stay.
 */
const PARTICULARS =
  /(?<!\w)(["'`]).*?\1|\S+@\S+|\b(?=[\w-]*\d)[\w-]{8,}\b|\b\d{4,}\b|\b\d+(?:\.\d+)?\s?(?:ms|s|seconds|bytes|[kMG]i?B)\b/g

/** Replaces the ids in a topic or lock name: `orders.4711.paid` becomes `orders.*.paid`. */
export function foldIds(name: string): string {
  return name.slice(0, NAME_CHARACTERS_MAX).replace(IDS, '*')
}

/** Returns the same text for error messages that differ only in their particulars. */
export function errorKind(text: string): string {
  return text.slice(0, NAME_CHARACTERS_MAX).replace(PARTICULARS, '?')
}

/** Like {@link errorKind}, but also without short numbers, except for three-digit status codes. */
export function errorFingerprint(text: string): string {
  return errorKind(text).replace(/(?<!\d)\d{1,2}(?!\d)/g, '?')
}
