/**
 * Ed25519 (RFC 8032) and SHA-256 for the fabric's signed records, using the platform's crypto. The
 * API is synchronous, and keys and signatures are their raw bytes in hex.
 *
 * Creating a key object from raw bytes costs about a third as much as a verification, so the most
 * recently used key objects are cached.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto'

/**
 * The DER prefixes, in hex, that precede the 32 bytes of a seed in PKCS #8 and of a public key in
 * SPKI (RFC 8410).
 */
const SEED_PREFIX = '302e020100300506032b657004220420'
const PUBLIC_PREFIX = '302a300506032b6570032100'
const PUBLIC_PREFIX_BYTES = PUBLIC_PREFIX.length / 2

const KEY = /^[0-9a-f]{64}$/i
const SIGNATURE = /^[0-9a-f]{128}$/i

/**
 * The number of private and of public key objects that are cached. Keys in messages from unknown
 * senders go through the same cache.
 */
const KEY_OBJECTS_MAX = 1024

export interface Ed25519 {
  sha256Hex(bytes: Uint8Array): string
  /** @throws {TypeError} If the seed is not 32 bytes in hex. */
  ed25519PublicKey(seedHex: string): string
  /**
   * Signs the UTF-8 bytes of the text.
   * @throws {TypeError} If the seed is not 32 bytes in hex.
   */
  ed25519Sign(seedHex: string, text: string): string
  /**
   * Returns whether the signature is valid. It never throws, and returns false for a malformed key
   * or signature.
   */
  ed25519Verify(publicKeyHex: string, signatureHex: string, text: string): boolean
  /**
   * Like `ed25519Verify`, but runs on another thread. Use it to verify many signatures at once on a
   * machine with several cores.
   */
  ed25519VerifyApart(publicKeyHex: string, signatureHex: string, text: string): Promise<boolean>
}

export function createEd25519({
  keyObjectsMax = KEY_OBJECTS_MAX,
}: {
  readonly keyObjectsMax?: number
} = {}): Ed25519 {
  const privateKey = keepLatest(keyObjectsMax, (seed) => {
    return createPrivateKey({
      key: Buffer.from(SEED_PREFIX + seed, 'hex'),
      format: 'der',
      type: 'pkcs8',
    })
  })
  const publicKey = keepLatest(keyObjectsMax, (raw) => {
    return createPublicKey({
      key: Buffer.from(PUBLIC_PREFIX + raw, 'hex'),
      format: 'der',
      type: 'spki',
    })
  })

  return {
    sha256Hex: (bytes) => createHash('sha256').update(bytes).digest('hex'),

    ed25519PublicKey(seedHex) {
      const der = createPublicKey(privateKey(checkedSeed(seedHex))).export({
        format: 'der',
        type: 'spki',
      })
      return der.subarray(PUBLIC_PREFIX_BYTES).toString('hex')
    },

    ed25519Sign: (seedHex, text) =>
      sign(null, Buffer.from(text), privateKey(checkedSeed(seedHex))).toString('hex'),

    ed25519Verify(publicKeyHex, signatureHex, text) {
      if (!KEY.test(publicKeyHex) || !SIGNATURE.test(signatureHex)) return false
      try {
        return verify(
          null,
          Buffer.from(text),
          publicKey(publicKeyHex.toLowerCase()),
          Buffer.from(signatureHex, 'hex'),
        )
      } catch {
        return false
      }
    },

    ed25519VerifyApart: (publicKeyHex, signatureHex, text) =>
      new Promise((resolve) => {
        if (!KEY.test(publicKeyHex) || !SIGNATURE.test(signatureHex)) return resolve(false)
        try {
          const key = publicKey(publicKeyHex.toLowerCase())
          verify(null, Buffer.from(text), key, Buffer.from(signatureHex, 'hex'), (error, fits) =>
            resolve(error === null && fits),
          )
        } catch {
          resolve(false)
        }
      }),
  }
}

/** Validates a seed. The error never quotes the seed, because it is a secret. */
function checkedSeed(seedHex: string): string {
  if (!KEY.test(seedHex)) throw new TypeError('an Ed25519 seed is 32 bytes in hex: 64 digits')
  return seedHex.toLowerCase()
}

/** Wraps `make` in an LRU cache with at most `max` entries. */
function keepLatest(max: number, make: (name: string) => KeyObject): (name: string) => KeyObject {
  const kept = new Map<string, KeyObject>()
  return (name) => {
    const known = kept.get(name)
    if (known !== undefined) {
      kept.delete(name)
      kept.set(name, known)
      return known
    }
    const made = make(name)
    kept.set(name, made)
    if (kept.size > max) kept.delete(kept.keys().next().value as string)
    return made
  }
}
