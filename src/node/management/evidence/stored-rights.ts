/**
 * Decides what a caller may read of another process's stored evidence: no more than that process
 * would have shown through a relay. Each process stores digests of the credentials that it accepts.
 */
import { createHmac } from 'node:crypto'
import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { ManagementRole } from '../../../core/wire/index.ts'
import type { LogsCaller } from '../../../observe/http-api/index.ts'
import { hostOf, isOpenTo } from '../nodes/node-logs.ts'
import type { Access, Source } from './buckets.ts'

/** Any reader gets traces without their details. `lines` adds the log, and `details` the stacks. */
export type StoredRight = 'traces' | 'lines' | 'details'

/** The digest of a shorter token would let a reader of the database test guesses. */
const TOKEN_CHARACTERS_MIN = 32
/** Each section of a bucket repeats the digests. Further tokens get no right. */
const TOKENS_MAX = 24

export class StoredRights {
  readonly #settings: Settings
  readonly #tokens: NodeTokens
  readonly #nodeId: string

  constructor(settings: Settings, tokens: NodeTokens, nodeId: string) {
    this.#settings = settings
    this.#tokens = tokens
    this.#nodeId = nodeId
  }

  ownAccess(): Access {
    const settings = this.#settings
    const { apiKeys, authTokens, monitoringReadToken, monitoringToken, tokenRights } = settings
    const named = [...Object.entries(authTokens), ...Object.entries(apiKeys)]
    const all: (readonly [string | null, ManagementRole | null | undefined])[] = [
      [monitoringToken, 'admin'],
      [monitoringReadToken, 'reader'],
      ...named.map(([name, token]) => [token, tokenRights[name]?.role] as const),
    ]
    const roles = all.flatMap(([token, role]) =>
      token && role && token.length >= TOKEN_CHARACTERS_MIN ? [[digestOf(token), role]] : [],
    )
    return {
      open_to: (['anybody', 'machine'] as const).find((one) => isOpenTo(one, settings)) ?? 'nobody',
      trusts_machine: settings.development && isOpenTo('machine', settings),
      roles: Object.fromEntries(roles.slice(0, TOKENS_MAX).reverse()),
      keys: this.#keys(),
    }
  }

  /** @param caller This node's own monitoring service has admitted it. */
  async of({ isLocal, role, token = '' }: LogsCaller): Promise<(source: Source) => StoredRight> {
    const isProof = role !== null && token.length >= TOKEN_CHARACTERS_MIN
    const claims = isProof ? await this.#tokens.read(token) : undefined
    const signedRole = claims === undefined || 'refusal' in claims ? undefined : claims.role
    const keys = this.#keys()
    return ({ access, node_id }) => {
      if (access === undefined) return 'traces'
      // Any of this node's keys may have signed the token, so the process must have had them all.
      const hadKeys = keys.length > 0 && keys.every((key) => access.keys.includes(key))
      const there = isProof && (access.roles[digestOf(token)] ?? (hadKeys && signedRole))
      const isNear = isLocal && hostOf(node_id) === hostOf(this.#nodeId)
      if (there === 'operator' || there === 'admin' || (isNear && access.trusts_machine))
        return 'details'
      const isOpen = access.open_to === 'anybody' || (isNear && access.open_to === 'machine')
      return there || isOpen ? 'lines' : 'traces'
    }
  }

  #keys(): string[] {
    const audience = JSON.stringify(this.#settings.tokenAudience)
    return this.#tokens.keyDigests.map((key) => digestOf(key + audience))
  }
}

/** It differs from the digest that a relay shows as its proof, so it opens no running node. */
function digestOf(secret: string): string {
  return createHmac('sha256', secret).update('mpreg evidence').digest('base64url').slice(0, 22)
}
