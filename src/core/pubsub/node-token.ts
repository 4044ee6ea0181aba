/**
 * Short hashes of strings. They stand in for node ids in a list that is sent with every message,
 * and for keys that would be too long to keep.
 *
 * Each half of a digest is a multiplicative hash over UTF-16 code units with its own constants,
 * finalized as in MurmurHash3 (A. Appleby). It does not protect against deliberate collisions. It
 * only has to give the same result on every node.
 */

/** The length of a token, in characters. */
export const TOKEN_LENGTH = 8

/**
 * Hashes a node id to 48 bits, written as 8 characters. Among 300 nodes, the chance that two share
 * a token is 1 in 6,000,000,000.
 */
export function nodeToken(nodeId: string): string {
  return digits(hash(nodeId, 0x85ebca6b), 24) + digits(hash(nodeId, 0xc2b2ae35), 24)
}

/** Hashes a string to 64 bits, written as 12 characters. */
export function textDigest(text: string): string {
  return digits(hash(text, 0x85ebca6b), 36) + digits(hash(text, 0xc2b2ae35), 36)
}

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

/** Encodes the low `bits` bits of a word, with 6 bits per character. */
function digits(word: number, bits: number): string {
  let text = ''
  for (let rest = word, left = bits; left > 0; left -= 6, rest >>>= 6) text += ALPHABET[rest & 63]
  return text
}

function hash(text: string, factor: number): number {
  let h = 0x9747b28c ^ text.length
  for (let i = 0; i < text.length; i++) h = Math.imul(h ^ text.charCodeAt(i), factor)
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return (h ^ (h >>> 16)) >>> 0
}
