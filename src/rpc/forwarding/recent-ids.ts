/**
 * Remembers the latest ids, to recognise copies.
 *
 * There are two generations of ids: when the younger one is full, the older one is dropped as a
 * whole. A single set that removes its oldest id each time would leave a row of holes at its
 * beginning, and every search for the oldest would cross them.
 *
 * The ULIDs that a node makes within a millisecond differ only in their last two characters. So an
 * id is kept as a stem and a number for its ending, and successive ids with one stem need no search
 * in a table and no copy of their text.
 */
import { copiedText } from '../../base/index.ts'

/** No id in use is longer; of a longer one, only the beginning is kept. */
const ID_CHARACTERS_MAX = 1024
const ENDING_CHARACTERS = 2

/** The endings of the ids of one stem. */
type Endings = number[]

export class RecentIds {
  readonly #halfMax: number
  #young = new Map<string, Endings>()
  #old = new Map<string, Endings>()
  #youngIds = 0
  /** The stem of the last id, and what both generations have of it. */
  #stem: string | undefined
  #youngEndings: Endings | undefined
  #oldEndings: Endings | undefined

  /** @param max ids kept at most; after that many have come, at least half of them are kept */
  constructor(max: number) {
    this.#halfMax = Math.ceil(max / 2)
  }

  has(id: string): boolean {
    const ending = this.#find(id)
    return (
      this.#youngEndings?.includes(ending) === true || this.#oldEndings?.includes(ending) === true
    )
  }

  add(id: string): void {
    const ending = this.#find(id)
    if (this.#youngEndings === undefined) {
      this.#youngEndings = [ending]
      this.#young.set(this.#stem as string, this.#youngEndings)
    } else this.#youngEndings.push(ending)
    if (++this.#youngIds < this.#halfMax) return
    this.#old = this.#young
    this.#young = new Map()
    this.#youngIds = 0
    this.#stem = undefined
  }

  /** Looks up the stem of an id, and returns the number of its ending. */
  #find(id: string): number {
    const length = Math.min(id.length, ID_CHARACTERS_MAX)
    const stemLength = Math.max(0, length - ENDING_CHARACTERS)
    if (this.#stem?.length !== stemLength || !id.startsWith(this.#stem)) {
      this.#stem = copiedText(id, stemLength)
      this.#youngEndings = this.#young.get(this.#stem)
      this.#oldEndings = this.#old.get(this.#stem)
    }
    let ending = 0
    for (let at = stemLength; at < length; at++) ending = ending * 0x1_0001 + id.charCodeAt(at) + 1
    return ending
  }
}
