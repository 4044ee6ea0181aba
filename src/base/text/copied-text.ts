/**
 * A copy of a text. A substring is a view into the text it was cut from and keeps all of that
 * alive: for a part of a frame, a hundred times its own size. So whatever outlives its frame is
 * copied, and of a text that may be of any length no more than its first `max` characters.
 */
export function copiedText(text: string, max: number = Number.POSITIVE_INFINITY): string {
  if (text.length > max) return ` ${text.slice(0, max)}`.slice(1)
  // Joined texts are copied into one when a piece of them is asked for.
  return ` ${text}`.slice(1)
}
