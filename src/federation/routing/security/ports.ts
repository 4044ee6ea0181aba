/**
 * The interfaces that route security uses: cryptography, links to other nodes, a store for the
 * snapshot, and a key file.
 */
import type { RouteKeyAnnouncement } from '../../../core/wire/index.ts'

/**
 * Synchronous Ed25519 (RFC 8032) and SHA-256. Keys and signatures are the raw bytes in lower-case
 * hex.
 */
export interface RouteCrypto {
  sha256Hex(bytes: Uint8Array): string
  /**
   * Returns the public key that belongs to a seed.
   * @throws {TypeError} If the seed is not 32 bytes in hex.
   */
  ed25519PublicKey(seedHex: string): string
  /**
   * Returns the signature of the text's UTF-8 bytes.
   * @throws {TypeError} If the seed is not 32 bytes in hex.
   */
  ed25519Sign(seedHex: string, text: string): string
  /**
   * Returns true if the signature is valid. Returns false for anything else, including malformed
   * keys and signatures, and never throws.
   */
  ed25519Verify(publicKeyHex: string, signatureHex: string, text: string): boolean
}

export interface KeyLinks {
  /**
   * Returns a node's cluster, or undefined if it is not known yet. Until it is known, the node's
   * keys are ignored.
   */
  clusterOf(nodeId: string): string | undefined
  /** Returns the ids of the linked nodes. */
  connected(): readonly string[]
  /**
   * Sends an announcement to these direct neighbours, ahead of any later message. They need not
   * forward it, because a receiver accepts keys only from nodes of the cluster that the keys belong
   * to.
   */
  sendTo(announcement: RouteKeyAnnouncement, nodeIds: readonly string[]): void
}

/** A key-value store of UTF-8 text. */
export interface KeySnapshotStore {
  load(key: string): string | undefined | Promise<string | undefined>
  save(key: string, text: string): void | Promise<void>
}

/** A text file. Both methods throw if the file cannot be read. */
export interface KeyFile {
  /**
   * Returns a value that changes whenever the content does, such as the modification time and size.
   */
  version(): string
  read(): string
}
