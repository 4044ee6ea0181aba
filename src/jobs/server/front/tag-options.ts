/** Checks the tags of a message, and the tags by which a caller selects work. */
import {
  type QueueSendOptions,
  readTags,
  TAGS_HEADER,
  type Tags,
  tagsIn,
  tagsProblem,
} from '../../wire/index.ts'
import { QueueOptionError } from './errors.ts'

/**
 * Moves the option `tags` into the header, which may hold inherited tags already.
 * @throws {QueueOptionError} If the tags are invalid, too many or too long.
 */
export function withTagsHeader(
  queue: string,
  given: QueueSendOptions & { readonly tags?: unknown },
): QueueSendOptions {
  const text = given.headers?.[TAGS_HEADER]
  if (given.tags === undefined && text === undefined) return given
  const where = `message for queue ${queue}`
  const { tags: own, ...options } = given
  const inherited = typeof text === 'string' ? tagsIn({ [TAGS_HEADER]: text }) : undefined
  if (text !== undefined && inherited === undefined)
    throw new QueueOptionError(
      `${where}: the header ${TAGS_HEADER} is reserved; use the option tags`,
    )
  const all = Object.entries(checkTags(where, { ...inherited, ...checkTags(where, own ?? {}) }))
  // The check of the other options refuses such headers.
  if (typeof (options.headers ?? {}) !== 'object' || Array.isArray(options.headers)) return options
  const { [TAGS_HEADER]: _, ...headers } = options.headers ?? {}
  if (all.length === 0) return { ...options, headers }
  // Deduplication compares the text, so equal tags must give the same one.
  const sorted = Object.fromEntries(all.sort(([a], [b]) => (a < b ? -1 : 1)))
  return { ...options, headers: { ...headers, [TAGS_HEADER]: JSON.stringify(sorted) } }
}

/** @throws {QueueOptionError} If the tags are invalid, or if there are none, which matches all. */
export function checkTagFilter(where: string, given: unknown): Tags {
  const tags = checkTags(where, given)
  if (Object.keys(tags).length > 0) return tags
  throw new QueueOptionError(
    `${where}: tags must have at least one tag, such as { customer: 'c-17' }`,
  )
}

/**
 * Reverses `tagsText`.
 * @throws {QueueOptionError} If the text is not a valid filter.
 */
export function parseTagFilter(where: string, text: string): Tags {
  const tags = readTags(text)
  if (typeof tags === 'string') throw new QueueOptionError(`${where}: ${tags}`)
  return tags
}

function checkTags(where: string, given: unknown): Tags {
  const problem = tagsProblem(given)
  if (problem !== undefined) throw new QueueOptionError(`${where}: ${problem}`)
  return given as Tags
}
