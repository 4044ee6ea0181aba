/**
 * Signatures of route messages (Ed25519, RFC 8032, over canonical JSON).
 *
 *     const signatures = new RouteSignatures({ crypto, keys: registry }, { config, seed })
 *     signatures.sign(announcement)     // with the own key
 *     signatures.verify(announcement)   // 'ok', or why it is not believed
 *
 * A signature covers one hop: the advertiser signs what it sends its neighbour, whatever it
 * received itself.
 */
import {
  announcementSigningText,
  type RouteKey,
  withdrawalSigningText,
} from '../../../wire/index.ts'
import { isWithdrawal, type RouteMessage } from '../path-vector/ports.ts'
import type { KeyRegistry } from './key-registry.ts'
import type { RouteCrypto } from './ports.ts'
import {
  admitsUnsigned,
  DEFAULT_ROUTE_SECURITY,
  type RouteSecurityConfig,
} from './security-config.ts'

export type SignatureRefusal =
  /** It has no signature, and one is required. */
  | 'unsigned'
  | 'wrong_algorithm'
  /** A number has no exact form, so there is nothing that a signature could cover. */
  | 'malformed'
  /** No key of the cluster is known, and the message has none or it does not count. */
  | 'no_key'
  /** All keys of the cluster have expired. */
  | 'keys_lapsed'
  | 'bad_signature'

type KeyResolver = Pick<KeyRegistry, 'activeKeys' | 'standing'>

export interface RouteSignaturesDeps {
  readonly crypto: RouteCrypto
  /** Null: no keys are known, only those inside messages. */
  readonly keys: KeyResolver | null
}

export interface RouteSignaturesOptions {
  readonly config: RouteSecurityConfig | null
  /** 32 bytes in hex; null: messages are sent unsigned. */
  readonly seed: string | null
}

export class RouteSignatures {
  readonly #crypto: RouteCrypto
  readonly #refused: Record<string, number> = {}
  /** Null: no keys are known, only those inside messages. */
  #keys: KeyResolver | null
  #config: RouteSecurityConfig
  /** Undefined: messages are sent unsigned. */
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
   * The message with signature and key; unchanged without a signing key.
   * @throws TypeError for numbers that are not finite
   */
  sign<M extends RouteMessage>(message: M): M {
    if (this.#signer === undefined) return message
    this.#signed++
    const { publicKey, seed } = this.#signer
    const signature = this.#crypto.ed25519Sign(seed, textOf(message))
    return { ...message, signature, public_key: publicKey, signature_algorithm: 'ed25519' }
  }

  /** Also decides about unsigned messages. Never throws. */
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

  /** @throws TypeError when it is not 32 bytes in hex; then the old key stays */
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
      /** The signing key; null when nothing is signed. */
      public_key: this.#signer?.publicKey ?? null,
      signed_total: this.#signed,
      verified_total: this.#verified,
      /** Verified by the key inside the message. */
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
    // The key inside the message only shows which of the known ones to try first.
    const named = keys.find((key) => key.public_key === message.public_key)
    if (named !== undefined && isSignedBy(named)) return 'ok'
    return keys.some((key) => key !== named && isSignedBy(key)) ? 'ok' : 'bad_signature'
  }
}

/** The text that a signature covers; undefined when a number has no exact form. */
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
