/**
 * Non-cryptographic hashes that give the same result on every node. Use them to compare and
 * distribute data, not for security.
 */

/**
 * Two 32-bit hashes over UTF-16 code units, mixed crosswise at the end (cyrb53 by bryc, public
 * domain).
 */
export function hash64(text: string): readonly [high: number, low: number] {
  let a = 0xdeadbeef
  let b = 0x41c6ce57
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    a = Math.imul(a ^ code, 2654435761)
    b = Math.imul(b ^ code, 1597334677)
  }
  const low = Math.imul(a ^ (a >>> 16), 2246822507) ^ Math.imul(b ^ (b >>> 13), 3266489909)
  const high = Math.imul(b ^ (b >>> 16), 2246822507) ^ Math.imul(low ^ (low >>> 13), 3266489909)
  return [high >>> 0, low >>> 0]
}

/** Formats the two halves of a 64-bit hash as 16 hex digits. */
export function hex64(high: number, low: number): string {
  return high.toString(16).padStart(8, '0') + low.toString(16).padStart(8, '0')
}

/**
 * Mixes a 32-bit number so that each bit of the result depends on every bit of the input. This is
 * the finaliser of MurmurHash3.
 */
export function mixed32(number: number): number {
  let hash = number | 0
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
