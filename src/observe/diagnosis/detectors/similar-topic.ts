import { editDistance } from '../../../core/telemetry/index.ts'

/** Sibling events such as `orders.created` and `orders.updated` differ by more than this. */
const TYPOS_MAX = 2
/** A name is allowed one typo for this many characters. */
const CHARACTERS_PER_TYPO = 5

/** Returns the subscribed topic that a publisher has probably meant, if there is one. */
export function similarTopic(topic: string, patterns: Iterable<string>): string | undefined {
  const segments = topic.split('.')
  let nearest: string | undefined
  let limit = Math.min(TYPOS_MAX, Math.floor(topic.length / CHARACTERS_PER_TYPO))
  for (const pattern of patterns) {
    // Wildcards take the topic's own segments, so that only the literal parts are compared.
    const meant = pattern
      .split('.')
      .flatMap((part, index) => {
        if (part === '#') return segments.slice(index)
        return part === '*' || segments[index] === '*' ? (segments[index] ?? part) : part
      })
      .join('.')
    if (meant === topic) continue
    const distance = editDistance(topic.toLowerCase(), meant.toLowerCase(), limit)
    if (distance > limit) continue
    nearest = meant
    limit = distance - 1
  }
  return nearest
}
