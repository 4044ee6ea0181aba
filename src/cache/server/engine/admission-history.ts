/**
 * The statistics from which a cache predicts when entries will be read again. Time is measured in
 * uses of the cache.
 */

/**
 * The number of classes of entries. Class 0 holds the entries that were read only once. The others
 * are grouped by reuse distance, the number of uses between two reads: up to an eighth of the
 * number of entries, up to a quarter, and so on.
 */
export const CLASSES = 8
const DOUBLINGS_BELOW_SIZE = 5
/** The number of age buckets, called steps. There are two for each doubling of the age. */
const AGES = 64
/** The decay factor: the weight that past observations keep at each update of the model. */
const DECAY = 0.92
/**
 * The weight of the prior. Until there are observations, it makes every entry worth less the older
 * it is.
 */
const PRIOR = 1
/** The weight of the latest reuse distance in the moving average. */
const LATEST_WEIGHT = 0.25

export const NEVER = -1

/** Returns an entry's updated estimate of its reuse distance after a read. */
export function nextDistance(distance: number, age: number): number {
  const latest = logarithm(age)
  return distance === NEVER ? latest : distance + LATEST_WEIGHT * (latest - distance)
}

/** Approximates the base-2 logarithm by linear interpolation between powers of two. */
function logarithm(age: number): number {
  const power = 31 - Math.clz32(age | 1)
  return power + (age >>> 0) / ((1 << power) >>> 0) - 1
}

function stepOf(age: number): number {
  const power = 31 - Math.clz32(age | 1)
  return power === 0 ? 0 : 2 * power + ((age >>> (power - 1)) & 1)
}

/** The width of each age step, in uses. */
const WIDTHS = Float64Array.from({ length: AGES }, (_, step) =>
  step < 2 ? 1 : 2 ** ((step >> 1) - 1),
)

export function createLessons() {
  const begun = new Float64Array(CLASSES)
  const read = new Float64Array(CLASSES * AGES)
  const worth = new Float64Array(CLASSES * AGES)
  /**
   * Scratch arrays for `judge`. For the range of steps that begins at each step, they hold its
   * reads, its uses, and the first step after the range.
   */
  const reads = new Float64Array(AGES)
  const uses = new Float64Array(AGES)
  const ends = new Uint8Array(AGES)
  let sizeLogarithm = 0

  /**
   * Computes the worth of one class at every age. It is best to keep an entry until the step that
   * maximizes the expected reads divided by the time spent waiting for them. Working backwards from
   * the last step, each step is merged with the range after it as long as that range has the higher
   * read rate.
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

  /**
   * Recomputes the worth of all classes from the observations, and then decays the observations.
   * @param size The number of entries in the cache.
   */
  function draw(size: number): void {
    sizeLogarithm = Math.log2(size + 1)
    for (let kind = 0; kind < CLASSES; kind++) {
      judge(kind)
      ;(begun[kind] as number) *= DECAY
    }
    for (let at = 0; at < read.length; at++) (read[at] as number) *= DECAY
  }
  draw(0)

  return {
    /**
     * Returns the class for a reuse distance.
     * @param distance The logarithm of the number of uses between two reads of an entry, or
     *   {@link NEVER} if the entry was read only once.
     */
    classOf(distance: number): number {
      if (distance === NEVER) return 0
      const kind = Math.floor(distance - sizeLogarithm) + DOUBLINGS_BELOW_SIZE
      if (kind < 1) return 1
      return kind >= CLASSES ? CLASSES - 1 : kind
    },
    /**
     * Records that an entry begins to wait for its next read. `kind` is the entry's class, which
     * groups entries by how often they are read (see {@link CLASSES}).
     */
    begin(kind: number): void {
      ;(begun[kind] as number)++
    },
    /** Records that an entry of a class was read at the given age. */
    read(kind: number, age: number): void {
      ;(read[kind * AGES + stepOf(age)] as number)++
    },
    /**
     * Returns the expected number of reads of an entry per use of the cache, assuming that the
     * entry is kept until the best moment to evict it.
     */
    worth: (kind: number, age: number): number => worth[kind * AGES + stepOf(age)] as number,
    draw,
  }
}
