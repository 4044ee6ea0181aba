/**
 * Signs and verifies route messages, using Ed25519 (RFC 8032) over canonical JSON.
 *
 *     const signatures = new RouteSignatures({ crypto, keys: registry }, { config, seed })
 *     signatures.sign(announcement)     // signs with this node's key
 *     signatures.verify(announcement)   // 'ok', or the reason for the refusal
 *
 * A signature covers a single hop. The advertiser signs what it sends to its neighbour, regardless
 * of what it received itself.
 */
import {
  announcementSigningText,
  type RouteKey,
  withdrawalSigningText,
} from '../../../core/wire/index.ts'
import { isWithdrawal, type RouteMessage } from '../path-vector/ports.ts'
import type { KeyRegistry } from './key-registry.ts'
import type { RouteCrypto } from './ports.ts'
import {
  admitsUnsigned,
  DEFAULT_ROUTE_SECURITY,
  type RouteSecurityConfig,
} from './security-config.ts'

export type SignatureRefusal =
  /** The message has no signature, but one is required. */
  | 'unsigned'
  | 'wrong_algorithm'
  /** A number in the message has no exact canonical form, so no signature can cover it. */
  | 'malformed'
  /**
   * No key of the cluster is known, and the message has no embedded key or embedded keys are not
   * allowed.
   */
  | 'no_key'
  /** All keys of the cluster have expired. */
  | 'keys_lapsed'
  | 'bad_signature'

type KeyResolver = Pick<KeyRegistry, 'activeKeys' | 'standing'>

export interface RouteSignaturesDeps {
  readonly crypto: RouteCrypto
  /** The source of known keys. If it is null, only keys embedded in messages can be used. */
  readonly keys: KeyResolver | null
}

export interface RouteSignaturesOptions {
  readonly config: RouteSecurityConfig | null
  /** The 32-byte signing seed in hex, or null to send messages unsigned. */
  readonly seed: string | null
}

export class RouteSignatures {
  readonly #crypto: RouteCrypto
  readonly #refused: Record<string, number> = {}
  /** The source of known keys. If it is null, only keys embedded in messages can be used. */
  #keys: KeyResolver | null
  #config: RouteSecurityConfig
  /** The signing key, or undefined if messages are sent unsigned. */
  #signer: { readonly seed: string; readonly publicKey: string } | undefined
  #signed = 0
  #verified = 0
  #embedded = 0
  #unsigned = 0

  constructor({ crypto, keys }: RouteSignaturesDeps, options: RouteSignaturesOptions) {
    this.#crypto = crypto
    this.#keys = keys
    this.#config = options.config ?? DEFAULT_ROUTE_SECURITY
    this.setSeed(options.seed)
  }

  /**
   * Returns the message with a signature and public key added. Without a signing key, the message
   * is returned unchanged.
   * @throws {TypeError} If the message contains a number that is not finite.
   */
  sign<M extends RouteMessage>(message: M): M {
    if (this.#signer === undefined) return message
    this.#signed++
    const { publicKey, seed } = this.#signer
    const signature = this.#crypto.ed25519Sign(seed, textOf(message))
    return { ...message, signature, public_key: publicKey, signature_algorithm: 'ed25519' }
  }

  /**
   * Verifies a message's signature, or decides whether an unsigned message is accepted. Never
   * throws.
   */
  verify(message: RouteMessage): 'ok' | SignatureRefusal {
    const verdict = this.#verdictOn(message)
    if (verdict !== 'ok') this.#refused[verdict] = (this.#refused[verdict] ?? 0) + 1
    else if (message.signature === '') this.#unsigned++
    else this.#verified++
    return verdict
  }

  setConfig(config: RouteSecurityConfig | null): void {
    this.#config = config ?? DEFAULT_ROUTE_SECURITY
  }

  /**
   * Sets the signing key.
   * @throws {TypeError} If the seed is not 32 bytes in hex. The old key then stays in use.
   */
  setSeed(seed: string | null): void {
    this.#signer =
      seed === null ? undefined : { seed, publicKey: this.#crypto.ed25519PublicKey(seed) }
  }

  setKeys(keys: KeyResolver | null): void {
    this.#keys = keys
  }

  snapshot() {
    return {
      config: this.#config,
      /** The public key of the signing key, or null if messages are not signed. */
      public_key: this.#signer?.publicKey ?? null,
      signed_total: this.#signed,
      verified_total: this.#verified,
      /** The number of messages verified with their embedded key. */
      embedded_key_total: this.#embedded,
      unsigned_accepted_total: this.#unsigned,
      refused_total: { ...this.#refused },
    }
  }

  #verdictOn(message: RouteMessage): 'ok' | SignatureRefusal {
    const { advertiser, public_key: embeddedKey, signature } = message
    if (signature === '') return admitsUnsigned(this.#config) ? 'ok' : 'unsigned'
    if (message.signature_algorithm !== this.#config.signatureAlgorithm) return 'wrong_algorithm'
    const known = this.#keys?.activeKeys(advertiser) ?? []
    if (known.length > 0) return this.#verifyWithAny(known, message)
    if (this.#keys?.standing(advertiser) === 'lapsed') return 'keys_lapsed'
    if (!this.#config.allowEmbeddedKeys || embeddedKey === '') return 'no_key'
    const text = signingText(message)
    if (text === undefined) return 'malformed'
    if (!this.#crypto.ed25519Verify(embeddedKey, signature, text)) return 'bad_signature'
    this.#embedded++
    return 'ok'
  }

  #verifyWithAny(keys: readonly RouteKey[], message: RouteMessage): 'ok' | SignatureRefusal {
    const text = signingText(message)
    if (text === undefined) return 'malformed'
    const isSignedBy = (key: RouteKey): boolean =>
      this.#crypto.ed25519Verify(key.public_key, message.signature, text)
    // The embedded key is only a hint as to which of the known keys to try first.
    const named = keys.find((key) => key.public_key === message.public_key)
    if (named !== undefined && isSignedBy(named)) return 'ok'
    return keys.some((key) => key !== named && isSignedBy(key)) ? 'ok' : 'bad_signature'
  }
}

/**
 * Returns the text that a signature covers, or undefined if a number in the message has no exact
 * canonical form.
 */
function signingText(message: RouteMessage): string | undefined {
  return hasExactNumbers(message) ? textOf(message) : undefined
}

function textOf(message: RouteMessage): string {
  return isWithdrawal(message) ? withdrawalSigningText(message) : announcementSigningText(message)
}

function hasExactNumbers(message: RouteMessage): boolean {
  if (!Number.isSafeInteger(message.epoch)) return false
  if (isWithdrawal(message)) return Number.isFinite(message.withdrawn_at)
  const { bandwidth_mbps, cost_score, hop_count, latency_ms, reliability_score } = message.metrics
  return (
    Number.isSafeInteger(hop_count) &&
    Number.isSafeInteger(bandwidth_mbps) &&
    Number.isFinite(latency_ms) &&
    Number.isFinite(reliability_score) &&
    Number.isFinite(cost_score) &&
    Number.isFinite(message.advertised_at) &&
    Number.isFinite(message.ttl_seconds)
  )
}
