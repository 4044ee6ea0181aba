/**
 * Implements the commands for namespaces and their rules: `namespace_status`,
 * `namespace_policy_validate`, `_apply`, `_export`, `_audit`, and `discovery_access_audit`.
 */

import {
  createAuditTrail,
  readRules,
  type Visibility,
} from '../../../cluster/authorization/index.ts'
import type { Clock } from '../../../core/base/index.ts'
import { type Caller, knownIdentity } from '../../../core/rpc/index.ts'
import {
  accessAuditEntry,
  float,
  type NamespacePolicyStatus,
  type NamespaceRule,
  namespaceRule,
  type PolicyAuditEntry,
  policyAuditEntry,
  type QueryFields,
  queryFlag,
  queryName,
  queryText,
  RawJson,
} from '../../../core/wire/index.ts'
import type { PolicyLog } from '../policy-log.ts'
import type { SummaryExport } from '../summaries/summary-export.ts'
import type { Command } from './query-context.ts'

/** The number of rule validations and changes kept in the audit log. */
const POLICY_AUDIT_MAX = 500
/** The number of rule errors kept in an audit entry. The response itself lists all of them. */
const ERRORS_KEPT_MAX = 20
/** The number of entries from each of the two audit logs that monitoring shows. */
const REPORTED_MAX = 20

export interface NamespaceDeps {
  readonly clock: Clock
  readonly visibility: Pick<Visibility, 'access' | 'policy' | 'viewers'>
  readonly exporter: Pick<SummaryExport, 'exportedOf'>
  /** Persists rule changes. If it is undefined, they are kept only in memory. */
  readonly log?: PolicyLog | undefined
  /** Called after new rules take effect. */
  onApplied(): void
}

export class Namespaces {
  readonly #deps: NamespaceDeps
  readonly #changes = createAuditTrail<PolicyAuditEntry>(POLICY_AUDIT_MAX)

  constructor(deps: NamespaceDeps) {
    this.#deps = deps
  }

  readonly status: Command = (request, caller) => {
    const { clock, exporter, visibility } = this.#deps
    const { access, policy, viewers } = visibility
    const viewer = viewers.of(caller, request)
    const namespace = queryName(request, 'namespace')
    access.admit('namespace_status', viewer, namespace, caller)
    const { allowed, reason } = access.decide('namespace_status', viewer, namespace, caller)
    const rule = policy.ruleFor(namespace)
    const exported = exporter.exportedOf(namespace)
    return {
      namespace,
      generated_at: float(clock.wall()),
      viewer_cluster_id: viewer.clusterId,
      viewer_tenant_id: viewer.tenantId,
      allowed,
      reason,
      ...(rule && { rule: ruleJson(rule) }),
      ...(exported && { ...exported, last_export_at: float(exported.last_export_at) }),
    }
  }

  readonly validate: Command = (request, caller) => {
    const { entry, result } = this.#examine('validate', request, actorOf(request, caller))
    return this.#deps.log?.write(entry).then(() => result) ?? result
  }

  readonly apply: Command = (request, caller) => {
    const { access, viewers } = this.#deps.visibility
    access.admitChange('namespace_policy_apply', viewers.of(caller, request), caller)
    return this.replaceRules(request, actorOf(request, caller))
  }

  /**
   * Validates a request's rules without applying them.
   * @returns The number of rules that there would be.
   * @throws {Error} If the rules are invalid. The message lists the problems.
   */
  readonly checkRules = ({ rules }: QueryFields): number => {
    if (rules === undefined) return this.#deps.visibility.policy.rules.length
    const { given, problems } = readRules(rules)
    if (problems.length > 0) throw new Error(problems.join('; '))
    return given
  }

  /**
   * Replaces the rules. Fields that the request omits keep their current values.
   * @param actor The name to record in the audit log. The caller must already have checked
   *   authorization.
   */
  readonly replaceRules = (request: QueryFields, actor: string): object | Promise<object> => {
    const { log, onApplied, visibility } = this.#deps
    const { policy } = visibility
    const enabled = queryFlag(request, 'enabled') ?? policy.enabled
    const defaultAllow = queryFlag(request, 'default_allow') ?? policy.defaultAllow
    const { entry, result, rules } = this.#examine('apply', request, actor)
    const next = result.valid ? { enabled, defaultAllow, rules } : undefined
    function applied(): object {
      if (next !== undefined) {
        policy.apply(next)
        onApplied()
      }
      return { applied: result.valid, ...result }
    }
    // Persist the rules before applying them, so that rules in effect always survive a restart.
    return log === undefined ? applied() : log.write(entry, next).then(applied)
  }

  readonly exportRules: Command = () => {
    const { clock, visibility } = this.#deps
    const { defaultAllow, enabled, rules } = visibility.policy
    return {
      enabled,
      default_allow: defaultAllow,
      generated_at: float(clock.wall()),
      rule_count: rules.length,
      rules: rules.map(ruleJson),
    }
  }

  readonly policyAudit: Command = (request) => ({
    generated_at: float(this.#deps.clock.wall()),
    entries: this.#changes
      .latest(countAsked(request))
      .map((entry) => new RawJson(policyAuditEntry.write(entry))),
  })

  readonly accessAudit: Command = (request) => ({
    generated_at: float(this.#deps.clock.wall()),
    entries: this.#deps.visibility.access
      .decisions(countAsked(request))
      .map((entry) => new RawJson(accessAuditEntry.write(entry))),
  })

  /** Restores the rules and audit entries that earlier runs of the node stored. */
  async restore(): Promise<void> {
    const restored = await this.#deps.log?.restore()
    for (const entry of restored?.entries ?? []) this.#changes.add(entry)
    if (restored?.isApplied) this.#deps.onApplied()
  }

  /** Reports the current policy and its recent audit entries, for monitoring. */
  readonly report = (): NamespacePolicyStatus => {
    const { clock, visibility } = this.#deps
    const { access, policy } = visibility
    return {
      enabled: policy.enabled,
      generated_at: clock.wall(),
      default_allow: policy.defaultAllow,
      rule_count: policy.rules.length,
      rules: policy.rules,
      audit_entries: this.#changes.latest(REPORTED_MAX),
      audit_total: this.#changes.total,
      access_entries: access.denials(REPORTED_MAX),
      access_total: access.denialsTotal,
    }
  }

  /**
   * Validates the request's rules, or the current rules if the request has none, and adds an audit
   * entry.
   */
  #examine(event: string, request: QueryFields, actor: string) {
    const { clock, visibility } = this.#deps
    const { rules: present } = visibility.policy
    const { given, problems, rules } =
      request.rules === undefined
        ? { rules: present, problems: [], given: present.length }
        : readRules(request.rules)
    const valid = problems.length === 0
    const entry: PolicyAuditEntry = {
      event,
      timestamp: clock.wall(),
      ...(actor !== '' && { actor }),
      valid,
      rule_count: given,
      errors: problems.slice(0, ERRORS_KEPT_MAX),
    }
    this.#changes.add(entry)
    const generated_at = float(clock.wall())
    return { entry, rules, result: { valid, generated_at, rule_count: given, errors: problems } }
  }
}

function ruleJson(rule: NamespaceRule): RawJson {
  return new RawJson(namespaceRule.write(rule))
}

/**
 * Returns the actor for the audit log. A caller with a credential is identified by that credential.
 * For other callers, only the name that they give is available.
 */
function actorOf(request: QueryFields, caller: Caller): string {
  const named = queryName(request, 'actor').trim()
  const identity = knownIdentity(caller)
  if (identity !== null) return identity
  return caller.isAdmin ? `admin${named === '' ? '' : ` (${named})`}` : named
}

/** Returns how many of the latest entries are requested, or undefined for all of them. */
function countAsked({ limit }: QueryFields): number | undefined {
  const asked = queryText(limit) === '' ? Number.NaN : Number(limit)
  return Number.isFinite(asked) ? Math.trunc(asked) : undefined
}
