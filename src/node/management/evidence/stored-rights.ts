/**
 * Decides what a caller may read of another process's stored evidence: no more than that process
 * would have shown through a relay. Each process stores digests of the credentials that it accepts.
 */
import { createHmac } from 'node:crypto'
import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import { tokensSystem } from '../../../cluster/tokens/system.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { ManagementRole } from '../../../core/wire/index.ts'
import type { LogsCaller, TokenProof } from '../../../observe/http-api/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { isOperator, LogRights } from '../nodes/log-rights.ts'
import { hostOf, isOpenTo } from '../nodes/node-logs.ts'
import type { Access, Source } from './buckets.ts'

/** Any reader gets traces without their details. `lines` adds the log, and `details` the stacks. */
export type StoredRight = 'traces' | 'lines' | 'details'

/** Each section of a bucket repeats the digests. Further tokens get no right. */
const TOKENS_MAX = 24

export class StoredRights {
  readonly #settings: Settings
  readonly #tokens: NodeTokens
  readonly #live: LogRights
  readonly #nodeId: string

  constructor({ host: { settings, systems }, nodeId }: RunningFabric) {
    this.#settings = settings
    this.#tokens = systems.of(tokensSystem).api as NodeTokens
    this.#live = new LogRights(settings, this.#tokens)
    this.#nodeId = nodeId
  }

  ownAccess(): Access {
    const settings = this.#settings
    const roles = this.#live.staticRoles().map(([digest, role]) => [digestOf(digest), role])
    return {
      open_to: (['anybody', 'machine'] as const).find((one) => isOpenTo(one, settings)) ?? 'nobody',
      trusts_machine: settings.development && isOpenTo('machine', settings),
      roles: Object.fromEntries(roles.slice(0, TOKENS_MAX).reverse()),
      keys: this.#live.keys().map(digestOf),
    }
  }

  /** @param caller This node's own monitoring service has admitted it. */
  async of(caller: LogsCaller): Promise<(source: Source) => StoredRight> {
    const proof = await this.#live.proofOf(caller)
    return ({ access, is_worker, node_id }) => {
      // A worker has no monitoring service, so the rules of the reading node decide alone.
      if (is_worker) return 'details'
      if (access === undefined) return 'traces'
      const role = this.#roleOf(proof, access)
      const isNear = caller.isLocal && hostOf(node_id) === hostOf(this.#nodeId)
      if (isOperator(role) || (isNear && access.trusts_machine)) return 'details'
      const isOpen = access.open_to === 'anybody' || (isNear && access.open_to === 'machine')
      return role !== null || isOpen ? 'lines' : 'traces'
    }
  }

  #roleOf(proof: TokenProof, { keys, roles }: Access): ManagementRole | null {
    if (proof.kind === 'static') return roles[digestOf(proof.digest)] ?? null
    if (proof.kind !== 'signed' || this.#tokens.refusalOf(proof.claims) !== undefined) return null
    // Any of this node's keys may have signed the token, so the process must have had them all.
    const hadKeys = proof.keys.length > 0 && proof.keys.every((key) => keys.includes(digestOf(key)))
    return hadKeys ? proof.claims.role : null
  }
}

/** The digest that a relay shows as its proof would open a running node, so it is hashed again. */
function digestOf(secret: string): string {
  return createHmac('sha256', secret).update('mpreg evidence').digest('base64url').slice(0, 22)
}
