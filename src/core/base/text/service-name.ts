/** The name of a service is a part of labels and commands, so its characters are restricted. */

const CHARACTERS_MAX = 63

/** Replaces what a name cannot have. A text is a valid name if this returns it unchanged. */
export function asServiceName(text: string): string {
  const name = text.trim().replace(/[^\p{L}\p{N}_.-]+/gu, '-')
  return [...name].slice(0, CHARACTERS_MAX).join('') || 'node'
}
