/**
 * Who may see what on one node: the policy, the viewers and the access gate of its settings, and
 * their answers in words.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { Clock } from '../base/index.ts'
import type { CatalogEntry, CatalogKind } from '../fabric/index.ts'
import type { Settings } from '../settings/index.ts'
import type { ExplainedReason, RefusalLedger } from '../telemetry/index.ts'
import type { FunctionEntry } from '../wire/index.ts'
import { Access } from './access.ts'
import { exportDenial, governedNames, sourceDenial, viewerDenial } from './entry-names.ts'
import { NamespacePolicy, PolicyRulesError } from './policy.ts'
import { readRules } from './rules.ts'
import { TokenRights } from './token-rights.ts'
import { type Viewer, Viewers } from './viewer.ts'

export interface VisibilityDeps {
  readonly clock: Clock
  readonly refusals: Pick<RefusalLedger, 'record'>
  /** Whether nodes have a function of this name by themselves: no summary of those is exported. */
  isBuiltin(name: string): boolean
  /** Functions that come with the right to another one, by that one. */
  readonly includedRights: Readonly<Record<string, readonly string[]>>
}

export class Visibility {
  readonly policy: NamespacePolicy
  readonly viewers: Viewers
  readonly access: Access
  /** Undefined: every token may do all. */
  readonly rights: TokenRights | undefined

  readonly #deps: VisibilityDeps
  readonly #settings: Settings
  readonly #anyClient: Parameters<Viewers['of']>[0]

  /** @throws PolicyRulesError for rules that can not be used */
  constructor(deps: VisibilityDeps, settings: Settings) {
    this.#deps = deps
    this.#settings = settings
    this.rights = TokenRights.of(settings, deps.includedRights)
    this.policy = new NamespacePolicy({
      enabled: settings.discoveryPolicyEnabled,
      defaultAllow: settings.discoveryPolicyDefaultAllow,
      rules: rulesOf(settings),
    })
    this.viewers = new Viewers(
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

  /** The viewer behind a caller. Default: clients of this cluster that show no tenant. */
  viewerOf(caller: Parameters<Viewers['of']>[0] = this.#anyClient): Viewer {
    return this.viewers.of(caller, {})
  }

  /** Whether a caller may see a name in a list. */
  shows(name: string, caller: Parameters<Viewers['of']>[0]): boolean {
    return this.policy.viewer(name, this.viewerOf(caller)).allowed
  }

  /** Why the catalog refuses an entry of another cluster; undefined when it does not. */
  sourceProblem(kind: CatalogKind, entry: CatalogEntry): string | undefined {
    const denied = sourceDenial(this.policy, kind, entry)
    return denied && `${denied.reason}: ${this.#ruleText(denied.namespace)}`
  }

  /**
   * Why clients of this cluster that show no tenant do not see a function; undefined when they do.
   */
  whyHidden(entry: FunctionEntry): ExplainedReason | undefined {
    const denied = viewerDenial(this.policy, governedNames('functions', entry), this.viewerOf())
    if (denied === undefined) return undefined
    const text = `discovery does not show it to clients of cluster '${this.#settings.clusterId}', by ${this.#ruleText(denied.namespace)}; calls by name find it all the same`
    return { code: denied.reason, text }
  }

  /** Why this node, which exports summaries, exports none of a function; undefined when it does. */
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

/** @throws PolicyRulesError */
function rulesOf({ discoveryPolicyRules }: Settings): ReturnType<typeof readRules>['rules'] {
  const { problems, rules } = readRules(discoveryPolicyRules)
  if (problems.length > 0) throw new PolicyRulesError(problems)
  return rules
}

/** Takes the same time whatever the two are: digests are of one length. */
function sameSecret(expected: string, shown: string): boolean {
  return timingSafeEqual(digestOf(expected), digestOf(shown))
}

function digestOf(secret: string): Buffer {
  return createHash('sha256').update(secret).digest()
}
