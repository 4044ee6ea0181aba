/**
 * Hex-encoded Ed25519 keys (RFC 8032) for signing transactions. Signing is deterministic, so the
 * same text always gets the same signature.
 */
import type { Env } from '../../../core/base/index.ts'
import { createEd25519 } from '../../../core/wire/index.ts'

export interface KeyPair {
  /** The 32-byte private key, in hex. */
  readonly private_key: string
  /** The 32-byte public key, in hex. */
  readonly public_key: string
}

/** Signs on behalf of a key's owner without exposing the private key. */
export interface Signer {
  readonly publicKey: string
  sign(text: string): string
}

const ed25519 = createEd25519()

export function generateKeyPair({ random }: Pick<Env, 'random'>): KeyPair {
  const privateKey = Buffer.from(random.bytes(32)).toString('hex')
  return { private_key: privateKey, public_key: publicKeyOf(privateKey) }
}

/**
 * Derives the public key from a private key.
 * @throws {TypeError} If the private key is not 32 bytes in hex.
 */
export function publicKeyOf(privateKey: string): string {
  return ed25519.ed25519PublicKey(privateKey)
}

/**
 * Creates a signer for a private key.
 * @throws {TypeError} If the private key is not 32 bytes in hex.
 */
export function createSigner(privateKey: string): Signer {
  return {
    publicKey: publicKeyOf(privateKey),
    sign: (text) => ed25519.ed25519Sign(privateKey, text),
  }
}

/** Verifies a signature. Returns false for any invalid input, and never throws. */
export function isSignedBy(publicKey: string, signature: string, text: string): boolean {
  return ed25519.ed25519Verify(publicKey, signature, text)
}

/**
 * Like `isSignedBy`, but runs in another thread, so that many signatures can be verified faster.
 */
export function isSignedApart(
  publicKey: string,
  signature: string,
  text: string,
): Promise<boolean> {
  return ed25519.ed25519VerifyApart(publicKey, signature, text)
}
