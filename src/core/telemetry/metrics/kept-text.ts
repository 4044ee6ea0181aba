/** Limits the size of untrusted text (command names, topics, error messages, ids) for storage. */
import { copiedText } from '../../base/index.ts'
import { ID_CHARACTERS_MAX, TEXT_CHARACTERS_MAX } from './constants.ts'

/** Returns at most {@link TEXT_CHARACTERS_MAX} characters. Truncated text ends in an ellipsis. */
export function shortText(text: string): string {
  return text.length > TEXT_CHARACTERS_MAX ? `${text.slice(0, TEXT_CHARACTERS_MAX - 1)}…` : text
}

/** Returns a truncated copy, so that the id does not keep its whole frame in memory. */
export function keptId(id: string): string {
  return copiedText(shortId(id))
}

/** Truncates an id to its stored length, for lookups. */
export function shortId(id: string): string {
  return id.length > ID_CHARACTERS_MAX ? id.slice(0, ID_CHARACTERS_MAX) : id
}

/**
 * Truncates the strings and lists in metadata. A list may have as many characters in total as one
 * string.
 */
export function shortMetadata(
  metadata: Readonly<Record<string, unknown>>,
): Readonly<Record<string, unknown>> {
  const kept: Record<string, unknown> = {}
  for (const key of Object.keys(metadata)) {
    const value = metadata[key]
    if (typeof value === 'string') kept[key] = shortText(value)
    else kept[key] = Array.isArray(value) ? shortList(value) : value
  }
  return kept
}

function shortList(list: readonly unknown[]): readonly unknown[] {
  let room = TEXT_CHARACTERS_MAX
  for (let i = 0; i < list.length; i++) {
    room -= String(list[i]).length + 1
    if (room < 0) return [...list.slice(0, i), '…']
  }
  return list
}
