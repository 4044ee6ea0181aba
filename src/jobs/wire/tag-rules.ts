/** The limits of tags, and the parser of the form in which operators write them. */
import { MATCH_TAG_PREFIX } from '../../core/wire/browser.ts'
import { type Tags, tagsOfTerms } from './tags.ts'
import { MATCHED_FIELDS_MAX } from './triggers.ts'

export const TAGS_MAX = 8
const VALUE_CHARACTERS_MAX = 128
const NAME = /^[A-Za-z][\w.:-]{0,39}$/
/** Matches control characters and unpaired surrogates, which not every storage can keep. */
const UNSTORABLE = /[\p{Cc}\p{Cs}]/u

/** The text quotes no value, because a value that is refused may be personal data. */
export function tagsProblem(given: unknown): string | undefined {
  if (!isObject(given)) return "tags must be an object of strings, such as { customer: 'c-17' }"
  const all = Object.entries(given)
  // A run has a further tag for each field that events match, one for its key, and two for times.
  const ofMatches = all.filter(([name]) => name.startsWith(MATCH_TAG_PREFIX)).length
  const count = all.length - Math.min(ofMatches, MATCHED_FIELDS_MAX + 3)
  if (count > TAGS_MAX)
    return `there are ${count} tags, and the limit is ${TAGS_MAX}, including inherited ones; put the other values into the payload`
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

/** Reverses `tagsText`. Returns the tags, or a text that says what is wrong. */
export function readTags(text: string): Tags | string {
  const terms = text.split(',').map(decoded)
  const tags = tagsOfTerms(terms)
  if (terms.every((term) => term.includes('=')) && Object.keys(tags).length === terms.length)
    return tagsProblem(tags) ?? tags
  return 'write tags as in tenant=acme,customer=c-17, and each name once. In a value, write a comma as %2C and a percent sign as %25'
}

function decoded(term: string): string {
  try {
    return decodeURIComponent(term.trim())
  } catch {
    return ''
  }
}
