/**
 * Decides who may see what on one node. Builds the policy, the viewers and the access gate from the
 * node's settings, and explains their decisions in readable text.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { Clock } from '../../core/base/index.ts'
import { knownUser } from '../../core/rpc/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import type { ExplainedReason, RefusalLedger } from '../../core/telemetry/index.ts'
import type { FunctionEntry } from '../../core/wire/index.ts'
import type { CatalogEntry, CatalogKind } from '../fabric/index.ts'
import { Access } from './access.ts'
import { exportDenial, governedNames, sourceDenial, viewerDenial } from './entry-names.ts'
import { NamespacePolicy, PolicyRulesError } from './policy.ts'
import { Rights } from './rights.ts'
import { readRules } from './rules.ts'
import { TokenRights } from './token-rights.ts'
import { type Viewer, Viewers } from './viewer.ts'

export interface VisibilityDeps {
  readonly clock: Clock
  readonly refusals: Pick<RefusalLedger, 'record'>
  /**
   * Returns whether a function name belongs to a built-in function. Summaries of built-in functions
   * are never exported.
   */
  isBuiltin(name: string): boolean
  /** Maps a function to the other functions that the right to call it also grants. */
  readonly includedRights: Readonly<Record<string, readonly string[]>>
}

export function viewersOf(settings: Settings): Viewers {
  return new Viewers(
    {
      enabled: settings.discoveryTenantMode,
      allowRequestOverride: settings.discoveryTenantAllowRequestOverride,
      defaultId: settings.discoveryTenantDefaultId,
      header: settings.discoveryTenantHeader,
      credentials: settings.discoveryTenantCredentials,
      adminToken: settings.discoveryAdminToken,
    },
    sameSecret,
  )
}

export class Visibility {
  readonly policy: NamespacePolicy
  readonly viewers: Viewers
  readonly access: Access
  readonly rights: Rights

  readonly #deps: VisibilityDeps
  readonly #settings: Settings
  readonly #anyClient: Parameters<Viewers['of']>[0]

  /** @throws {PolicyRulesError} If the namespace rules are invalid. */
  constructor(deps: VisibilityDeps, settings: Settings) {
    this.#deps = deps
    this.#settings = settings
    this.rights = new Rights(TokenRights.of(settings, deps.includedRights), deps)
    this.policy = new NamespacePolicy({
      enabled: settings.discoveryPolicyEnabled,
      defaultAllow: settings.discoveryPolicyDefaultAllow,
      rules: rulesOf(settings),
    })
    this.viewers = viewersOf(settings)
    this.access = new Access(
      {
        clock: deps.clock,
        policy: this.policy,
        onDenied(entry, remote) {
          const { event, namespace = '', reason, viewer_credential: credential } = entry
          const { viewer_cluster_id: cluster, viewer_tenant_id: tenant } = entry
          const viewer = tenant === undefined ? `cluster ${cluster}` : `tenant ${tenant}`
          const shown = credential === undefined ? '' : ` with credential ${credential}`
          const text = `${event} by ${viewer}${shown}, from ${remote}`
          deps.refusals.record('discovery', namespace === '' ? event : namespace, reason, text)
        },
      },
      {
        callsMax: settings.discoveryRateLimitRequestsPerMinute,
        windowSeconds: settings.discoveryRateLimitWindowSeconds,
        keysMax: settings.discoveryRateLimitMaxKeys,
        auditEntriesMax: settings.discoveryAccessAuditMaxEntries,
        auditsGrants: settings.discoveryAccessAuditGrants,
        clusterId: settings.clusterId,
        adminRequired: settings.discoveryAdminToken !== null,
      },
    )
    this.#anyClient = { viewerCluster: settings.clusterId, viewerTenant: null }
  }

  /**
   * Returns the viewer for a caller. The default caller is a client of this cluster without a
   * tenant.
   */
  viewerOf(caller: Parameters<Viewers['of']>[0] = this.#anyClient): Viewer {
    return this.viewers.of(caller, {})
  }

  /** Returns whether a caller may see a name in listings. */
  shows(name: string, caller: Parameters<Viewers['of']>[0]): boolean {
    return (
      knownUser(caller) === undefined && this.policy.viewer(name, this.viewerOf(caller)).allowed
    )
  }

  /**
   * Returns why the catalog refuses an entry from another cluster, or undefined if it accepts the
   * entry.
   */
  sourceProblem(kind: CatalogKind, entry: CatalogEntry): string | undefined {
    const denied = sourceDenial(this.policy, kind, entry)
    return denied && `${denied.reason}: ${this.#ruleText(denied.namespace)}`
  }

  /**
   * Returns why a function is hidden from this cluster's clients that have no tenant, or undefined
   * if they can see it.
   */
  whyHidden(entry: FunctionEntry): ExplainedReason | undefined {
    const denied = viewerDenial(this.policy, governedNames('functions', entry), this.viewerOf())
    if (denied === undefined) return undefined
    const text = `discovery hides it from clients of cluster '${this.#settings.clusterId}' because of ${this.#ruleText(denied.namespace)}, but calls by name still find it`
    return { code: denied.reason, text }
  }

  /**
   * Returns why the policy keeps this node from exporting a function's summary. Returns undefined
   * if the policy allows it, the function is built in, or the node exports no summaries at all.
   */
  whyNotExported(entry: FunctionEntry): ExplainedReason | undefined {
    const { discoverySummaryExportEnabled, discoverySummaryExportScope: scope } = this.#settings
    if (!discoverySummaryExportEnabled || this.#deps.isBuiltin(entry.identity.name))
      return undefined
    const denied = exportDenial(this.policy, entry, {
      clusterId: this.#settings.clusterId,
      scope,
      now: this.#deps.clock.wall(),
    })
    if (denied === undefined) return undefined
    const name = this.policy.ruleFor(denied.namespace)?.namespace
    const by =
      name === undefined
        ? 'no rule covers it, and the default is to deny'
        : `by the rule for '${name}'`
    return {
      code: denied.reason,
      text: `no summary of it is exported to scope '${scope ?? 'none'}' now: ${denied.reason}, ${by}`,
    }
  }

  #ruleText(namespace: string): string {
    const {
      namespace: name = '',
      owners = [],
      visibility = [],
      visibility_tenants: tenants = [],
    } = this.policy.ruleFor(namespace) ?? {}
    if (name === '') return `no rule covers '${namespace}', and the default is to deny`
    const lists = { owners, 'visible to clusters': visibility, 'visible to tenants': tenants }
    const parts = Object.entries(lists).flatMap(([what, names]) =>
      names.length > 0 ? [`${what} ${names.join(', ')}`] : [],
    )
    return `the rule for '${name}' (${parts.join('; ')})`
  }
}

/** @throws {PolicyRulesError} If the namespace rules in the settings are invalid. */
function rulesOf({ discoveryPolicyRules }: Settings): ReturnType<typeof readRules>['rules'] {
  const { problems, rules } = readRules(discoveryPolicyRules)
  if (problems.length > 0) throw new PolicyRulesError(problems)
  return rules
}

/**
 * Compares two secrets in constant time. It compares their digests, which always have the same
 * length.
 */
function sameSecret(expected: string, shown: string): boolean {
  return timingSafeEqual(digestOf(expected), digestOf(shown))
}

function digestOf(secret: string): Buffer {
  return createHash('sha256').update(secret).digest()
}
