/**
 * Remembers recent ids in order to recognise duplicates.
 *
 * There are two generations of ids. When the younger one is full, the older one is dropped as a
 * whole. A single set that removed its oldest id each time would leave a run of holes at its start,
 * and every search for the oldest id would have to skip them.
 *
 * The ULIDs that a node creates within one millisecond differ only in their last two characters. So
 * an id is stored as a stem plus a number for its ending, and consecutive ids with the same stem
 * need no table lookup and no copy of their text.
 */
import { copiedText } from '../../base/index.ts'

/** No real id is longer than this. A longer one is truncated. */
const ID_CHARACTERS_MAX = 1024
const ENDING_CHARACTERS = 2

/** The encoded endings of the ids that share one stem. */
type Endings = number[]

export class RecentIds {
  readonly #halfMax: number
  #young = new Map<string, Endings>()
  #old = new Map<string, Endings>()
  #youngIds = 0
  /**
   * The stem of the last id looked up. The next two fields cache its endings in each generation.
   */
  #stem: string | undefined
  #youngEndings: Endings | undefined
  #oldEndings: Endings | undefined

  /**
   * @param max The maximum number of ids to keep. Once that many have been added, at least half as
   *   many are always kept.
   */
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
