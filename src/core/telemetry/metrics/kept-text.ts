/**
 * Prepares untrusted text (command names, topics, error messages, ids) for storage, by limiting its
 * size and copying it into an independent string.
 */
import { copiedText } from '../../base/index.ts'
import { ID_CHARACTERS_MAX, TEXT_CHARACTERS_MAX } from './constants.ts'

/**
 * Returns a copy of at most {@link TEXT_CHARACTERS_MAX} characters. Truncated text ends in an
 * ellipsis.
 */
export function keptText(text: string): string {
  return copiedText(
    text.length > TEXT_CHARACTERS_MAX ? `${text.slice(0, TEXT_CHARACTERS_MAX - 1)}…` : text,
  )
}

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
export function keptMetadata(
  metadata: Readonly<Record<string, unknown>>,
): Readonly<Record<string, unknown>> {
  const kept: Record<string, unknown> = {}
  for (const key of Object.keys(metadata)) {
    const value = metadata[key]
    if (typeof value === 'string') kept[key] = keptText(value)
    else kept[key] = Array.isArray(value) ? keptList(value) : value
  }
  return kept
}

function keptList(list: readonly unknown[]): readonly unknown[] {
  let room = TEXT_CHARACTERS_MAX
  for (let i = 0; i < list.length; i++) {
    room -= String(list[i]).length + 1
    if (room < 0) return [...list.slice(0, i), '…']
  }
  return list
}
