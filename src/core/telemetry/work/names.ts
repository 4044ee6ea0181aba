/** Removes the particulars from names and errors, so that similar ones share a row of the table. */

/** Longer names and error messages are cut. */
export const NAME_CHARACTERS_MAX = 200

/**
 * Matches quoted text, addresses, ids, long numbers and measured values. Codes such as 550 stay.
 */
const PARTICULARS =
  /(?<!\w)(["'`]).*?\1|\S+@\S+|\b(?=[\w-]*\d)[\w-]{8,}\b|\b\d{4,}\b|\b\d+(?:\.\d+)?\s?(?:ms|s|seconds|bytes|[kMG]i?B)\b/g

/** Returns the same text for error messages that differ only in their particulars. */
export function errorKind(text: string): string {
  return text.slice(0, NAME_CHARACTERS_MAX).replace(PARTICULARS, '?')
}

/** Returns the search text that finds the jobs with an error like this one, and no others. */
export function errorPattern(text: string): string {
  return `like:${errorFingerprint(text).trim()}`
}

/** Like {@link errorKind}, but also without short numbers, except for three-digit status codes. */
export function errorFingerprint(text: string): string {
  return errorKind(text).replace(/(?<!\d)\d{1,2}(?!\d)/g, '?')
}
