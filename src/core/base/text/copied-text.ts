/**
 * Returns a copy of a string, truncated to `max` characters. A substring is a view into the string
 * that it was cut from and keeps that whole string in memory. For a part of a frame, that can be a
 * hundred times its own size. Copy any string that outlives its frame, and pass `max` if its length
 * is unbounded.
 */
export function copiedText(text: string, max: number = Number.POSITIVE_INFINITY): string {
  if (text.length > max) return ` ${text.slice(0, max)}`.slice(1)
  // Slicing a concatenated string makes the engine flatten it into a new copy.
  return ` ${text}`.slice(1)
}
