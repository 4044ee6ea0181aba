/**
 * The access gate that every discovery answer passes. It limits how often a viewer may ask and
 * which namespaces it may see. Denied requests are written to the audit log with their reason.
 */
import type { Clock } from '../../core/base/index.ts'
import { type Caller, knownIdentity } from '../../core/rpc/index.ts'
import { type AccessAuditEntry, RPC_CODES, RpcError } from '../../core/wire/index.ts'
import { type AuditTrail, createAuditTrail } from './audit.ts'
import type { Decision, DecisionReason, NamespacePolicy } from './policy.ts'
import { createRateLimit, type RateLimit, type RateLimitOptions } from './rate-limit.ts'
import { type Viewer, viewerLabel } from './viewer.ts'

export interface AccessOptions extends RateLimitOptions {
  /** The maximum number of denials kept in the audit log. */
  readonly auditEntriesMax: number
  /**
   * Whether the audit log also records granted requests, up to another `auditEntriesMax` entries.
   * Defaults to false.
   */
  readonly auditsGrants?: boolean
  /**
   * Whether every caller needs the admin token to make changes. Tenants and other clusters always
   * need it, because the rules exist to restrict them.
   */
  readonly adminRequired: boolean
  /** The id of this node's cluster. */
  readonly clusterId?: string
}

export interface AccessDeps {
  readonly clock: Clock
  readonly policy: NamespacePolicy
  /**
   * Called for every denial, so that the node can record it.
   * @param remote The address that the request came from.
   */
  onDenied(entry: AccessAuditEntry, remote: string): void
}

/**
 * Identifies the individual caller in the audit log. The viewer is not enough, because many clients
 * belong to the same cluster.
 */
export type Asker = Pick<Caller, 'identity' | 'remote'>

/** Why a request was denied. */
type DenialReason = DecisionReason | 'rate_limited' | 'admin_required'

export class Access {
  readonly #deps: AccessDeps
  readonly #options: AccessOptions
  readonly #limit: RateLimit
  readonly #denials: AuditTrail<AccessAuditEntry>
  /** Grants have their own log, because there are many of them and they must not evict denials. */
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
   * Counts a call against the viewer's rate limit.
   * @param namespace The requested namespace, or an empty string if there is none.
   * @throws {RpcError} With code 429 if the viewer exceeds the rate limit.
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
        `the limit of ${callsMax} calls in ${windowSeconds} s is reached; ask again in ${(waitMs / 1000).toFixed(1)} s`,
    })
  }

  /**
   * Decides whether a viewer may see the namespace that it asked for. A denial is written to the
   * audit log.
   */
  decide(command: string, viewer: Viewer, namespace: string, asker: Asker): Decision {
    const decision = this.#deps.policy.viewer(namespace, viewer)
    if (!decision.allowed) this.#deny(command, viewer, namespace, decision.reason, asker)
    else if (this.#options.auditsGrants === true)
      this.#grants.add(this.#entryOf(command, viewer, namespace, decision, asker))
    return decision
  }

  /**
   * Checks that the caller may run a command that changes something.
   * @throws {RpcError} With code 403 if the admin token is required and missing.
   */
  admitChange(command: string, viewer: Viewer, asker: Asker & Pick<Caller, 'isAdmin'>): void {
    const isBound =
      viewer.tenantId !== null || viewer.clusterId !== (this.#options.clusterId ?? viewer.clusterId)
    if (asker.isAdmin || (!this.#options.adminRequired && !isBound)) return
    this.#deny(command, viewer, '', 'admin_required', asker)
    throw new RpcError({
      code: RPC_CODES.forbidden,
      message: 'discovery_access_denied',
      details: `${command} requires the token of discovery_admin_token: send it as a bearer token or API key when you connect`,
    })
  }

  /** Returns the latest denials, oldest first. */
  denials(count?: number): readonly AccessAuditEntry[] {
    return this.#denials.latest(count)
  }

  /** Returns the latest denials, plus the latest grants if `auditsGrants` is on, oldest first. */
  decisions(count: number = this.#options.auditEntriesMax): readonly AccessAuditEntry[] {
    if (count <= 0) return []
    const all = [...this.#denials.latest(count), ...this.#grants.latest(count)]
    return all.sort((a, b) => a.timestamp - b.timestamp).slice(-count)
  }

  get denialsTotal(): number {
    return this.#denials.total
  }

  /**
   * Returns the number of denials for each reason, and the number of rate limit counters that were
   * evicted while still in use.
   */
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
