/** Checks the tags of a message, and the tags by which a caller selects work. */
import { type QueueSendOptions, TAGS_HEADER, type Tags, tagsIn } from '../../wire/index.ts'
import { QueueOptionError } from './errors.ts'

const TAGS_MAX = 8
const VALUE_CHARACTERS_MAX = 128
const NAME = /^[A-Za-z][\w.:-]{0,39}$/
/** Matches control characters and unpaired surrogates, which not every storage can keep. */
const UNSTORABLE = /[\p{Cc}\p{Cs}]/u

/**
 * Moves the option `tags` into the header, which may hold inherited tags already. Tags are sent as
 * an option, so that release 0.6.0 refuses them. They are stored as a header, so that the same
 * release can still deliver the message.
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
  if (!isObject(options.headers ?? {})) return options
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

function checkTags(where: string, given: unknown): Tags {
  const problem = problemOf(given)
  if (problem !== undefined) throw new QueueOptionError(`${where}: ${problem}`)
  return given as Tags
}

/** The text quotes no value, because a value that is refused may be personal data. */
function problemOf(given: unknown): string | undefined {
  if (!isObject(given)) return "tags must be an object of strings, such as { customer: 'c-17' }"
  const all = Object.entries(given)
  if (all.length > TAGS_MAX)
    return `there are ${all.length} tags, and the limit is ${TAGS_MAX}, including inherited ones; put the other values into the payload`
  for (const [name, value] of all) {
    if (!NAME.test(name))
      return `the name of tag ${JSON.stringify(name.slice(0, 50))} must begin with a letter, and have at most 40 letters, digits and characters of _.:-`
    if (typeof value !== 'string' || value === '' || UNSTORABLE.test(value))
      return `tag ${name} must be a non-empty string without control characters`
    if (value.length > VALUE_CHARACTERS_MAX)
      return `tag ${name} has ${value.length} characters, and the limit is ${VALUE_CHARACTERS_MAX}; use an id`
  }
  return undefined
}

function isObject(given: unknown): given is object {
  return typeof given === 'object' && given !== null && !Array.isArray(given)
}
