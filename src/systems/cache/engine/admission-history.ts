/**
 * What a cache has learned about when entries are read again. Time is counted in uses of the cache.
 */

/**
 * Class 0 has the entries that were read once. The others are by the distance between two reads:
 * within an eighth of as many uses as there are entries, within a quarter, and so on.
 */
export const CLASSES = 8
const DOUBLINGS_BELOW_SIZE = 5
/** Two steps for each doubling. */
const AGES = 64
/** What one lesson counts for in the next. */
const MEMORY = 0.92
/** Until there is experience, all are worth less the older they are. */
const PRIOR = 1
/** How far the latest distance moves the estimate. */
const NEWS = 0.25

export const NEVER = -1

/** The estimated distance after a read. */
export function nextDistance(distance: number, age: number): number {
  const latest = logarithm(age)
  return distance === NEVER ? latest : distance + NEWS * (latest - distance)
}

/** To the base of 2, straight between its powers. */
function logarithm(age: number): number {
  const power = 31 - Math.clz32(age | 1)
  return power + (age >>> 0) / ((1 << power) >>> 0) - 1
}

function stepOf(age: number): number {
  const power = 31 - Math.clz32(age | 1)
  return power === 0 ? 0 : 2 * power + ((age >>> (power - 1)) & 1)
}

/** Uses that a step takes. */
const WIDTHS = Float64Array.from({ length: AGES }, (_, step) =>
  step < 2 ? 1 : 2 ** ((step >> 1) - 1),
)

export function createLessons() {
  const begun = new Float64Array(CLASSES)
  const read = new Float64Array(CLASSES * AGES)
  const worth = new Float64Array(CLASSES * AGES)
  /** Of what begins with a step, while it is judged; and the step after it. */
  const reads = new Float64Array(AGES)
  const uses = new Float64Array(AGES)
  const ends = new Uint8Array(AGES)
  let sizeLogarithm = 0

  /**
   * An entry is kept up to the step where the reads so far, divided by the time they took, are
   * most. From the last step backward: as long as waiting for what comes next is worth more, both
   * are one.
   */
  function judge(kind: number): void {
    const first = kind * AGES
    let waiting = (begun[kind] as number) + 1.5 * PRIOR
    for (let step = 0; step < AGES; step++) {
      const ended = (read[first + step] as number) + PRIOR / AGES
      reads[step] = ended
      uses[step] = Math.max(waiting - ended / 2, ended / 2) * (WIDTHS[step] as number)
      waiting -= ended
    }
    for (let step = AGES - 1; step >= 0; step--) {
      let next = step + 1
      while (
        next < AGES &&
        (reads[next] as number) * (uses[step] as number) >
          (reads[step] as number) * (uses[next] as number)
      ) {
        ;(reads[step] as number) += reads[next] as number
        ;(uses[step] as number) += uses[next] as number
        next = ends[next] as number
      }
      ends[step] = next
      worth[first + step] = (reads[step] as number) / (uses[step] as number)
    }
  }

  /** @param size number of entries in the cache */
  function draw(size: number): void {
    sizeLogarithm = Math.log2(size + 1)
    for (let kind = 0; kind < CLASSES; kind++) {
      judge(kind)
      ;(begun[kind] as number) *= MEMORY
    }
    for (let at = 0; at < read.length; at++) (read[at] as number) *= MEMORY
  }
  draw(0)

  return {
    /**
     * @param distance logarithm of the uses between two reads of an entry; {@link NEVER}: it was
     *   read once
     */
    classOf(distance: number): number {
      if (distance === NEVER) return 0
      const kind = Math.floor(distance - sizeLogarithm) + DOUBLINGS_BELOW_SIZE
      if (kind < 1) return 1
      return kind >= CLASSES ? CLASSES - 1 : kind
    },
    /** An entry of a class begins to wait for its next read. */
    begin(kind: number): void {
      ;(begun[kind] as number)++
    },
    /** It was read at this age. */
    read(kind: number, age: number): void {
      ;(read[kind * AGES + stepOf(age)] as number)++
    },
    /** Reads for each use of the cache, until the best moment to give the entry up. */
    worth: (kind: number, age: number): number => worth[kind * AGES + stepOf(age)] as number,
    draw,
  }
}
