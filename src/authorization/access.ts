/**
 * The gate every discovery answer passes: how often a viewer may ask, and which namespaces it may
 * see. Denied requests are put on record, with the reason.
 */
import type { Clock } from '../base/index.ts'
import { type Caller, knownIdentity } from '../rpc/index.ts'
import { type AccessAuditEntry, RPC_CODES, RpcError } from '../wire/index.ts'
import { type AuditTrail, createAuditTrail } from './audit.ts'
import type { Decision, DecisionReason, NamespacePolicy } from './policy.ts'
import { createRateLimit, type RateLimit, type RateLimitOptions } from './rate-limit.ts'
import { type Viewer, viewerLabel } from './viewer.ts'

export interface AccessOptions extends RateLimitOptions {
  /** Denials remembered. */
  readonly auditEntriesMax: number
  /** Remember also who was shown what, as many again. Default false. */
  readonly auditsGrants?: boolean
  /**
   * Whether changes take an admin's token, whoever asks. Tenants and other clusters always need it:
   * the rules are there to bind them.
   */
  readonly adminRequired: boolean
  /** The own cluster. */
  readonly clusterId?: string
}

export interface AccessDeps {
  readonly clock: Clock
  readonly policy: NamespacePolicy
  /**
   * Called for every denial, so that the node can record it.
   * @param remote address it was asked from
   */
  onDenied(entry: AccessAuditEntry, remote: string): void
}

/** Who is behind a viewer, for the record: many clients are of one cluster. */
export type Asker = Pick<Caller, 'identity' | 'remote'>

/** Why a request was denied. */
type DenialReason = DecisionReason | 'rate_limited' | 'admin_required'

export class Access {
  readonly #deps: AccessDeps
  readonly #options: AccessOptions
  readonly #limit: RateLimit
  readonly #denials: AuditTrail<AccessAuditEntry>
  /** By themselves: there are many, and none may push out a denial. */
  readonly #grants: AuditTrail<AccessAuditEntry>
  readonly #byReason: Partial<Record<DenialReason, number>> = {}

  constructor(deps: AccessDeps, options: AccessOptions) {
    this.#deps = deps
    this.#options = options
    this.#limit = createRateLimit(deps.clock, options)
    this.#denials = createAuditTrail<AccessAuditEntry>(options.auditEntriesMax)
    this.#grants = createAuditTrail<AccessAuditEntry>(
      options.auditsGrants === true ? options.auditEntriesMax : 0,
    )
  }

  /**
   * Counts a call.
   * @param namespace asked for; empty: none.
   * @throws RpcError 429 when the viewer asks too often
   */
  admit(command: string, viewer: Viewer, namespace: string, asker: Asker): void {
    const label = viewerLabel(viewer)
    const waitMs = this.#limit.take(JSON.stringify([label, command, namespace]))
    if (waitMs === undefined) return
    this.#deny(command, viewer, namespace, 'rate_limited', asker)
    const { callsMax, windowSeconds } = this.#options
    throw new RpcError({
      code: RPC_CODES.rateLimited,
      message: 'discovery_rate_limited',
      details:
        `${command} by viewer ${label}${namespace === '' ? '' : ` for namespace ${namespace}`}: ` +
        `${callsMax} calls in ${windowSeconds} s are allowed; ask again in ${(waitMs / 1000).toFixed(1)} s`,
    })
  }

  /** Whether a viewer may see a namespace it asked for; a denial is put on record. */
  decide(command: string, viewer: Viewer, namespace: string, asker: Asker): Decision {
    const decision = this.#deps.policy.viewer(namespace, viewer)
    if (!decision.allowed) this.#deny(command, viewer, namespace, decision.reason, asker)
    else if (this.#options.auditsGrants === true)
      this.#grants.add(this.#entryOf(command, viewer, namespace, decision, asker))
    return decision
  }

  /**
   * For commands that change something.
   * @throws RpcError 403 if the admin's token is required and missing
   */
  admitChange(command: string, viewer: Viewer, asker: Asker & Pick<Caller, 'isAdmin'>): void {
    const isBound =
      viewer.tenantId !== null || viewer.clusterId !== (this.#options.clusterId ?? viewer.clusterId)
    if (asker.isAdmin || (!this.#options.adminRequired && !isBound)) return
    this.#deny(command, viewer, '', 'admin_required', asker)
    throw new RpcError({
      code: RPC_CODES.forbidden,
      message: 'discovery_access_denied',
      details: `${command} takes the token of discovery_admin_token: show it as bearer token or API key when connecting`,
    })
  }

  /** Denials, oldest first. */
  denials(count?: number): readonly AccessAuditEntry[] {
    return this.#denials.latest(count)
  }

  /** The latest denials, and grants where those are remembered, oldest first. */
  decisions(count: number = this.#options.auditEntriesMax): readonly AccessAuditEntry[] {
    if (count <= 0) return []
    const all = [...this.#denials.latest(count), ...this.#grants.latest(count)]
    return all.sort((a, b) => a.timestamp - b.timestamp).slice(-count)
  }

  get denialsTotal(): number {
    return this.#denials.total
  }

  /** Denials by reason, and counters of viewers that were forgotten while they still counted. */
  snapshot() {
    return {
      denials: { ...this.#byReason } as Readonly<Record<string, number>>,
      rate_limit_keys_evicted: this.#limit.evictedEarly,
    }
  }

  #entryOf(
    command: string,
    { clusterId, tenantId }: Viewer,
    namespace: string,
    { allowed, reason }: { readonly allowed: boolean; readonly reason: DenialReason },
    asker: Asker,
  ): AccessAuditEntry {
    const identity = knownIdentity(asker)
    return {
      event: command,
      timestamp: this.#deps.clock.wall(),
      viewer_cluster_id: clusterId,
      ...(tenantId !== null && { viewer_tenant_id: tenantId }),
      ...(identity !== null && { viewer_credential: identity }),
      ...(namespace !== '' && { namespace }),
      allowed,
      reason,
    }
  }

  #deny(
    command: string,
    viewer: Viewer,
    namespace: string,
    reason: DenialReason,
    asker: Asker,
  ): void {
    const entry = this.#entryOf(command, viewer, namespace, { allowed: false, reason }, asker)
    this.#byReason[reason] = (this.#byReason[reason] ?? 0) + 1
    this.#denials.add(entry)
    this.#deps.onDenied(entry, asker.remote)
  }
}
