/**
 * Keys that sign transactions: Ed25519 (RFC 8032), in hex. Signing the same text twice gives the
 * same signature.
 */
import type { Env } from '../../../base/index.ts'
import { createEd25519 } from '../../../wire/index.ts'

export interface KeyPair {
  /** 32 bytes. */
  readonly private_key: string
  /** 32 bytes. */
  readonly public_key: string
}

/** Signs in the name of whoever has the key, and does not give the key away. */
export interface Signer {
  readonly publicKey: string
  sign(text: string): string
}

const ed25519 = createEd25519()

export function generateKeyPair({ random }: Pick<Env, 'random'>): KeyPair {
  const privateKey = Buffer.from(random.bytes(32)).toString('hex')
  return { private_key: privateKey, public_key: publicKeyOf(privateKey) }
}

/** @throws TypeError when it is not 32 bytes in hex */
export function publicKeyOf(privateKey: string): string {
  return ed25519.ed25519PublicKey(privateKey)
}

/** @throws TypeError when it is not 32 bytes in hex */
export function createSigner(privateKey: string): Signer {
  return {
    publicKey: publicKeyOf(privateKey),
    sign: (text) => ed25519.ed25519Sign(privateKey, text),
  }
}

/** False for anything that is not a valid signature; never throws. */
export function isSignedBy(publicKey: string, signature: string, text: string): boolean {
  return ed25519.ed25519Verify(publicKey, signature, text)
}

/** The same in another thread, so that many are checked in less time. */
export function isSignedApart(
  publicKey: string,
  signature: string,
  text: string,
): Promise<boolean> {
  return ed25519.ed25519VerifyApart(publicKey, signature, text)
}
