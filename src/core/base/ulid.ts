/**
 * ULIDs are sortable 128-bit identifiers (https://github.com/ulid/spec).
 *
 * A ULID is 48 bits of Unix milliseconds followed by 80 random bits, written as 26 characters of
 * Crockford base32 (10 + 16). The ids from one factory are strictly increasing: within a
 * millisecond, or when the clock steps back, the 80 bits are incremented instead of drawn again. If
 * the 80 bits overflow, the factory moves on to the next millisecond, whereas the specification
 * would fail.
 */

const ALPHABET = '0123456789ABCDEFGHJKMNPQRSTVWXYZ'
const TIME_MS_MAX = 2 ** 48 - 1
/**
 * All two-character strings, indexed by the ten bits that they encode. Building ids from pairs
 * halves the work.
 */
const PAIRS: readonly string[] = Array.from(
  { length: 1024 },
  (_, i) => ALPHABET.charAt(i >> 5) + ALPHABET.charAt(i & 31),
)
const TEXT = /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/i

/**
 * Creates a source of strictly increasing ULIDs. `next32` must return uniform unsigned 32-bit
 * integers, and is called three times for each new millisecond. The returned function takes Unix
 * time in milliseconds and truncates any fraction. It throws a RangeError for a time outside [0,
 * 2^48).
 */
export function createUlidFactory(next32: () => number): (nowMs: number) => string {
  let lastMs = -1
  // The 80 random bits, as eight base-1024 digits with the most significant first. All but the last
  // two characters of the id are cached in `prefix`.
  const digits = new Uint16Array(8)
  let last = 0
  let prefix = ''

  const restart = (ms: number): void => {
    const time = encodeUlidTime(ms)
    lastMs = ms
    const a = next32()
    const b = next32()
    const c = next32()
    digits[0] = a & 1023
    digits[1] = (a >>> 10) & 1023
    digits[2] = (a >>> 20) & 1023
    digits[3] = b & 1023
    digits[4] = (b >>> 10) & 1023
    digits[5] = (b >>> 20) & 1023
    digits[6] = c & 1023
    last = (c >>> 10) & 1023
    // `+` would keep the pieces apart, and V8 would have to join them again for every id.
    prefix = [time, randomPrefix()].join('')
  }

  const randomPrefix = (): string => {
    let text = ''
    for (let i = 0; i < 7; i++) text += PAIRS[digits[i] as number]
    return text
  }

  const carry = (): void => {
    last = 0
    let i = 6
    while (i >= 0 && digits[i] === 1023) digits[i--] = 0
    if (i < 0) return restart(lastMs + 1)
    digits[i] = (digits[i] as number) + 1
    prefix = prefix.slice(0, 10) + randomPrefix()
  }

  return (nowMs) => {
    const ms = Math.floor(nowMs)
    if (ms > lastMs) restart(ms)
    else if (!(ms >= 0)) throw timeError(nowMs)
    else if (last === 1023) carry()
    else last++
    return prefix + PAIRS[last]
  }
}

/**
 * The first ten characters of every ULID of that millisecond. Throws a RangeError outside [0,
 * 2^48).
 */
export function encodeUlidTime(ms: number): string {
  if (!(ms >= 0 && ms <= TIME_MS_MAX)) throw timeError(ms)
  const high = Math.floor(ms / 2 ** 30)
  const low = ms % 2 ** 30
  // The 48 bits are split into 18 and 30 bits, which give four and six characters.
  return `${PAIRS[(high >>> 10) & 1023]}${PAIRS[high & 1023]}${PAIRS[low >>> 20]}${PAIRS[(low >>> 10) & 1023]}${PAIRS[low & 1023]}`
}

/**
 * Returns the time of a ULID in Unix milliseconds. Throws a TypeError if `ulid` is not a valid
 * ULID.
 */
export function decodeUlidTime(ulid: string): number {
  if (!isUlid(ulid)) throw new TypeError(`Not a ULID: ${ulid}`)
  const text = ulid.toUpperCase()
  let ms = 0
  for (let i = 0; i < 10; i++) ms = ms * 32 + ALPHABET.indexOf(text.charAt(i))
  return ms
}

/**
 * Returns whether `text` is a ULID: 26 characters of upper- or lower-case Crockford base32, with a
 * time that fits in 48 bits.
 */
export function isUlid(text: string): boolean {
  return TEXT.test(text)
}

function timeError(ms: number): RangeError {
  return new RangeError(`ULID time must lie in [0, 2^48) milliseconds, got ${ms}`)
}
