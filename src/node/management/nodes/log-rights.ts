/**
 * Decides what a caller may do with this node's log: no more than at this node's own monitoring
 * service, whichever node has relayed the request.
 *
 * The relay never passes a token on, because a peer could keep it. It sends a digest of the token
 * that the caller has shown, or of its own keys if the token is signed, and this node looks for the
 * same secrets among its own. A caller for whom there is no such proof counts as anonymous. A
 * session keeps the proof of its token, and this node judges it anew for each request.
 */
import { createHmac } from 'node:crypto'
import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { ManagementRole } from '../../../core/wire/index.ts'
import type { LogsCaller, TokenProof } from '../../../observe/http-api/index.ts'
import { hostOf, isOpenTo } from './node-logs.ts'

export interface RelayedCaller extends Pick<LogsCaller, 'address' | 'isLocal' | 'name'> {
  /** The id of the relay. */
  readonly through: string
  readonly proof: TokenProof
}

export type LogRight = 'none' | 'read' | 'switch'

/** The digest of a shorter token would let a peer test guesses without a rate limit. */
const TOKEN_CHARACTERS_MIN = 32

export class LogRights {
  readonly #settings: Settings
  readonly #tokens: NodeTokens

  constructor(settings: Settings, tokens: NodeTokens) {
    this.#settings = settings
    this.#tokens = tokens
  }

  /** Returns the right of a caller that this node's monitoring service has admitted. */
  ofAdmitted({ role }: LogsCaller): LogRight {
    return isOperator(role) || !this.#settings.monitoringRequireToken ? 'switch' : 'read'
  }

  ofRelayed({ isLocal, proof }: RelayedCaller): LogRight {
    const isOpen = isOpenTo(isLocal ? 'machine' : 'anybody', this.#settings)
    const role = this.#roleOf(proof)
    if (isOperator(role) || (isOpen && !this.#settings.monitoringRequireToken)) return 'switch'
    return isOpen || role !== null ? 'read' : 'none'
  }

  /** Whether a caller that this node has admitted may see stack traces and attributes. */
  showsDetails({ mayOperate, role }: LogsCaller): boolean {
    return mayOperate === true || isOperator(role)
  }

  /** Like {@link showsDetails}, for a caller that another node has admitted. */
  showsDetailsThrough({ isLocal, proof }: RelayedCaller): boolean {
    const isTrusted = isLocal && this.#settings.development && isOpenTo('machine', this.#settings)
    return isTrusted || isOperator(this.#roleOf(proof))
  }

  /** Describes the caller to another node of this cluster. */
  static relayed(
    caller: LogsCaller,
    proof: TokenProof,
    through: string,
    to: string,
  ): RelayedCaller {
    const { address, isLocal, name } = caller
    return { name, address, isLocal: isLocal && hostOf(to) === hostOf(through), proof, through }
  }

  async proofOf({ proof, role, token = '' }: LogsCaller): Promise<TokenProof> {
    return role === null ? { kind: 'none' } : (proof ?? this.proofOfToken(token))
  }

  async proofOfToken(token: string): Promise<TokenProof> {
    if (token.length < TOKEN_CHARACTERS_MIN) return { kind: 'none' }
    const claims = await this.#tokens.read(token)
    return claims === undefined || 'refusal' in claims
      ? { kind: 'static', digest: digestOf(token) }
      : { kind: 'signed', claims, keys: this.keys() }
  }

  /** Returns the digests of the tokens in the settings that can be proved, and their roles. */
  staticRoles(): (readonly [digest: string, role: ManagementRole])[] {
    const { apiKeys, authTokens, monitoringReadToken, monitoringToken, tokenRights } =
      this.#settings
    const named = [...Object.entries(authTokens), ...Object.entries(apiKeys)]
    const all: (readonly [string | null, ManagementRole | null | undefined])[] = [
      [monitoringToken, 'admin'],
      [monitoringReadToken, 'reader'],
      ...named.map(([name, token]) => [token, tokenRights[name]?.role] as const),
    ]
    return all.flatMap(([token, role]) =>
      token && role && token.length >= TOKEN_CHARACTERS_MIN ? [[digestOf(token), role]] : [],
    )
  }

  /** Returns the digests of the keys with which this node verifies signed tokens. */
  keys(): readonly string[] {
    const audience = JSON.stringify(this.#settings.tokenAudience)
    return this.#tokens.keyDigests.map((key) => digestOf(key + audience))
  }

  #roleOf(proof: TokenProof): ManagementRole | null {
    if (proof.kind === 'static')
      return this.staticRoles().find(([digest]) => digest === proof.digest)?.[1] ?? null
    if (proof.kind !== 'signed') return null
    // Any of the relay's keys may have signed the token, so this node must have them all.
    const own = this.keys()
    const isTrusted = proof.keys.length > 0 && proof.keys.every((key) => own.includes(key))
    const isValid = isTrusted && this.#tokens.refusalOf(proof.claims) === undefined
    return isValid ? proof.claims.role : null
  }
}

export function isOperator(role: ManagementRole | null): boolean {
  return role === 'operator' || role === 'admin'
}

function digestOf(secret: string): string {
  return createHmac('sha256', secret).update('mpreg logs').digest('hex')
}
