/**
 * Tells the fixed words of paths from the values in them. A segment is a fixed word only if it
 * looks like one, if few others have been seen in its place, and if several requests have used it.
 */
import { copiedText, foldIds } from '../../../core/base/index.ts'

/** Stands for a segment that is a value. */
export const ANY = ':id'

const PATHS_MAX = 300
const USES_MIN = 3
const WORD_CHARACTERS_MAX = 24
/** One digit may follow, as in `v2` and `oauth2`. */
const WORD = /^[a-z]{1,16}(?:[-_][a-z]{1,16})*\d?$/

interface WordLimits {
  /** More different words in one place are taken for values, such as the names of users. */
  readonly wordsMax: number
  /** The same for the first segment. */
  readonly firstWordsMax: number
  /** Whether the earlier words of a place with too many become values too. */
  readonly foldsAll: boolean
}

interface Place {
  uses: number
  isFolded: boolean
  readonly next: Map<string, Place>
}

export class WordTree {
  readonly #limits: WordLimits
  readonly #root = newPlace()
  readonly #counted = new WeakSet<object>()
  #pathCount = 0

  constructor(limits: WordLimits) {
    this.#limits = limits
  }

  /**
   * Returns the segments with {@link ANY} in place of each value. Returns undefined if one of the
   * words is still too rare, or if the tree is full.
   * @param request It counts as one use, however often it is passed.
   */
  fold(segments: readonly string[], request: object): string[] | undefined {
    const keys: string[] = []
    const words: Place[] = []
    let place = this.#root
    let isNew = false
    for (const segment of segments) {
      const key = this.#keyOf(segment, place, keys.length === 0)
      let next = place.next.get(key)
      if (next === undefined) {
        if (!isNew && this.#pathCount >= PATHS_MAX) return undefined
        if (!isNew) this.#pathCount++
        isNew = true
        next = newPlace()
        // A segment may be a view into a long request line.
        place.next.set(copiedText(key, WORD_CHARACTERS_MAX), next)
      }
      keys.push(key)
      if (key !== ANY && next.uses < USES_MIN) words.push(next)
      place = next
    }
    if (words.length > 0 && !this.#counted.has(request)) {
      this.#counted.add(request)
      for (const word of words) word.uses++
    }
    return words.every(({ uses }) => uses >= USES_MIN) ? keys : undefined
  }

  #keyOf(segment: string, place: Place, isFirst: boolean): string {
    if (place.isFolded) return ANY
    if (place.next.has(segment)) return segment
    if (!isWord(segment)) return ANY
    const { firstWordsMax, foldsAll, wordsMax } = this.#limits
    if (place.next.size < (isFirst ? firstWordsMax : wordsMax)) return segment
    place.isFolded = foldsAll
    return ANY
  }
}

function newPlace(): Place {
  return { uses: 0, isFolded: false, next: new Map() }
}

function isWord(segment: string): boolean {
  if (segment.length > WORD_CHARACTERS_MAX || !WORD.test(segment)) return false
  // Random letters count as an id only after a separator.
  const separated = `-${segment}`
  return foldIds(separated) === separated
}
