/**
 * A chain's configuration: how its blocks are agreed on, hashed and signed. The names and defaults
 * match the JSON form.
 */
import { isObject } from '../../../core/base/index.ts'
import { ChainError } from './errors.ts'
import { spacedJson } from './text.ts'

/**
 * Only `proof_of_work` is enforced, by requiring hashes to start with `0000`. The other types are
 * just labels. The `authorities` rule of each chain holder decides who may create blocks.
 */
const CONSENSUS_TYPES = [
  'proof_of_authority',
  'proof_of_stake',
  'proof_of_work',
  'federated_byzantine',
] as const

export interface ConsensusConfig {
  readonly consensus_type: (typeof CONSENSUS_TYPES)[number]
  /** The target time between blocks, in seconds. */
  readonly block_time_target: number
  readonly difficulty_adjustment_interval: number
  readonly max_transactions_per_block: number
  readonly minimum_stake: number
  readonly authority_threshold: number
}

export interface CryptoConfig {
  readonly hash_algorithm: string
  readonly signature_algorithm: string
  readonly key_length: number
  readonly require_signatures: boolean
}

const consensusDefaults: ConsensusConfig = {
  consensus_type: 'proof_of_authority',
  block_time_target: 10,
  difficulty_adjustment_interval: 100,
  max_transactions_per_block: 1000,
  minimum_stake: 0,
  authority_threshold: 0.67,
}

const cryptoDefaults: CryptoConfig = {
  hash_algorithm: 'sha256',
  signature_algorithm: 'ed25519',
  key_length: 256,
  require_signatures: false,
}

/**
 * Fills in the defaults of a consensus configuration and validates it.
 * @throws {ChainError} If the configuration is invalid.
 */
export function consensusOf(given: unknown): ConsensusConfig {
  const config = filled(consensusDefaults, given)
  if (!(CONSENSUS_TYPES as readonly unknown[]).includes(config.consensus_type))
    throw new ChainError(
      `'${String(config.consensus_type)}' is not a type of consensus: use one of ${CONSENSUS_TYPES.join(', ')}`,
    )
  return config
}

/**
 * Fills in the defaults of a cryptography configuration and validates it.
 * @throws {ChainError} If the configuration is invalid or names an unsupported algorithm.
 */
export function cryptoOf(given: unknown): CryptoConfig {
  const config = filled(cryptoDefaults, given)
  if (config.hash_algorithm !== 'sha256')
    throw new ChainError(`Unsupported hash algorithm: ${config.hash_algorithm}`)
  if (config.signature_algorithm !== 'ed25519')
    throw new ChainError(`Unsupported signature algorithm: ${config.signature_algorithm}`)
  return config
}

export function configJson(config: ConsensusConfig | CryptoConfig): string {
  return spacedJson(config)
}

/**
 * Merges `given` over the defaults. Unknown properties are dropped, and each value must have the
 * same type as its default.
 */
function filled<T extends object>(defaults: T, given: unknown): T {
  if (given === undefined) return defaults
  if (!isObject(given)) throw new ChainError('the configuration of a chain must be a JSON object')
  const filledIn = Object.entries(defaults).map(([name, fallback]) => {
    const value = given[name] ?? fallback
    if (typeof value === typeof fallback) return [name, value]
    throw new ChainError(
      `'${name}' of a chain must be a ${typeof fallback}, not ${JSON.stringify(value)}`,
    )
  })
  return Object.fromEntries(filledIn) as T
}
