/**
 * The namespace policy: who may announce entries in a namespace, who may see them, and who may
 * export summaries of them.
 *
 * If several rules cover a name, the one with the longest namespace applies. In lists of clusters
 * and tenants, `*` matches any characters ({@link nameSet}). The policy only returns a decision
 * with its reason, and the caller enforces it. The policy controls visibility, not execution: a
 * hidden function can still be called by name.
 */
import {
  hasWildcard,
  looksLikeMilliseconds,
  type NameSet,
  nameEntryFault,
  nameSet,
} from '../../core/base/index.ts'
import {
  type CutoverWindow,
  MpregError,
  type NamespaceRule,
  type Scope,
} from '../../core/wire/index.ts'
import type { Viewer } from './viewer.ts'

export type DecisionReason =
  | 'policy_disabled'
  /** No rule covers the name, so the default applies. */
  | 'no_policy'
  // Reasons for decisions about who may announce entries.
  | 'owners_unrestricted'
  | 'owner_allowed'
  | 'owner_denied'
  // Reasons for decisions about who may see entries.
  | 'visibility_unrestricted'
  | 'tenant_allowed'
  | 'viewer_allowed'
  | 'viewer_denied'
  // Reasons for decisions about who may export summaries.
  | 'cutover_closed'
  | 'cutover_scope_denied'
  | 'summaries_disabled'
  | 'scope_denied'
  | 'summary_allowed'

export interface Decision {
  readonly allowed: boolean
  readonly reason: DecisionReason
}

export interface PolicySettings {
  readonly enabled: boolean
  /** Whether a name that no rule covers is allowed. */
  readonly defaultAllow: boolean
  readonly rules: readonly NamespaceRule[]
}

/** Thrown when namespace rules are invalid and cannot be applied. */
export class PolicyRulesError extends MpregError {
  override readonly name = 'PolicyRulesError'
  readonly code = 'invalid_policy_rules'
  readonly problems: readonly string[]

  constructor(problems: readonly string[]) {
    super(`The namespace rules cannot be used: ${problems.join('; ')}`)
    this.problems = problems
  }
}

/** A rule with its lists compiled into sets for matching. */
interface CompiledRule {
  readonly rule: NamespaceRule
  readonly owners: NameSet
  readonly visibility: NameSet
  readonly tenants: NameSet
}

export class NamespacePolicy {
  #settings: PolicySettings
  #byNamespace: ReadonlyMap<string, CompiledRule> = new Map()

  /** @throws {PolicyRulesError} If the rules are invalid. */
  constructor(settings: PolicySettings) {
    this.#settings = settings
    this.apply(settings)
  }

  /** Returns the rule with the longest namespace that covers a name. */
  ruleFor(namespace: string): NamespaceRule | undefined {
    return this.#findRule(namespace)?.rule
  }

  /** Decides whether a cluster may announce entries in a namespace. */
  source(namespace: string, clusterId: string): Decision {
    return this.#decide(namespace, ({ owners }) => {
      if (owners.size === 0) return allow('owners_unrestricted')
      return owners.has(clusterId) ? allow('owner_allowed') : deny('owner_denied')
    })
  }

  /** Decides whether a viewer may see the entries of a namespace. */
  viewer(namespace: string, { clusterId, tenantId }: Viewer): Decision {
    return this.#decide(namespace, ({ tenants, visibility }) => {
      if (visibility.size === 0 && tenants.size === 0) return allow('visibility_unrestricted')
      if (tenantId !== null && tenants.has(tenantId)) return allow('tenant_allowed')
      return visibility.has(clusterId) ? allow('viewer_allowed') : deny('viewer_denied')
    })
  }

  /**
   * Decides whether a cluster may export summaries of a namespace to a scope at the given time.
   * @param nowSeconds The current time in Unix seconds.
   */
  summaryExport(
    namespace: string,
    exporterCluster: string,
    scope: Scope | null,
    nowSeconds: number,
  ): Decision {
    return this.#decide(namespace, ({ owners, rule }) => {
      if (owners.size > 0 && !owners.has(exporterCluster)) return deny('owner_denied')
      const denial = exportDenial(rule, scope, nowSeconds)
      return denial === undefined ? allow('summary_allowed') : deny(denial)
    })
  }

  /**
   * Replaces the policy's settings.
   * @throws {PolicyRulesError} If the rules are invalid. The policy is then left unchanged.
   */
  apply(settings: PolicySettings): void {
    const problems = ruleProblems(settings.rules)
    if (problems.length > 0) throw new PolicyRulesError(problems)
    this.#settings = settings
    this.#byNamespace = new Map(
      settings.rules.map((rule) => {
        const { namespace, owners, visibility, visibility_tenants: tenants = [] } = rule
        return [
          coveredBy(namespace),
          {
            rule,
            owners: nameSet(owners),
            visibility: nameSet(visibility),
            tenants: nameSet(tenants),
          },
        ]
      }),
    )
  }

  get enabled(): boolean {
    return this.#settings.enabled
  }

  get defaultAllow(): boolean {
    return this.#settings.defaultAllow
  }

  get rules(): PolicySettings['rules'] {
    return this.#settings.rules
  }

  /**
   * Looks up the full name, then removes one dotted segment at a time, so the first match is the
   * longest.
   */
  #findRule(namespace: string): CompiledRule | undefined {
    let name = namespace
    while (name !== '') {
      const found = this.#byNamespace.get(name)
      if (found !== undefined) return found
      name = name.slice(0, Math.max(0, name.lastIndexOf('.')))
    }
    return this.#byNamespace.get('')
  }

  /** @param decide Makes the decision if the policy is enabled and a rule covers the namespace. */
  #decide(namespace: string, decide: (found: CompiledRule) => Decision): Decision {
    if (!this.#settings.enabled) return allow('policy_disabled')
    const found = this.#findRule(namespace)
    return found === undefined
      ? { allowed: this.#settings.defaultAllow, reason: 'no_policy' }
      : decide(found)
  }
}

function allow(reason: DecisionReason): Decision {
  return { allowed: true, reason }
}

function deny(reason: DecisionReason): Decision {
  return { allowed: false, reason }
}

/**
 * Returns why a rule forbids exporting summaries to a scope now, or undefined if it allows that.
 */
function exportDenial(
  { allow_summaries, cutover_windows: windows = [], export_scopes: scopes }: NamespaceRule,
  scope: Scope | null,
  nowSeconds: number,
): DecisionReason | undefined {
  const isAmong = (allowed: readonly Scope[]): boolean =>
    allowed.length === 0 || (scope !== null && allowed.includes(scope))
  const window = activeWindow(windows, nowSeconds)
  if (windows.length > 0 && window === undefined) return 'cutover_closed'
  if (!isAmong(window?.export_scopes ?? [])) return 'cutover_scope_denied'
  if (!(window?.allow_summaries ?? allow_summaries)) return 'summaries_disabled'
  return isAmong(scopes) ? undefined : 'scope_denied'
}

/** Returns the most recently opened of the cutover windows that are open now. */
function activeWindow(
  windows: readonly CutoverWindow[],
  nowSeconds: number,
): CutoverWindow | undefined {
  let active: CutoverWindow | undefined
  for (const window of windows) {
    const isOpen =
      window.starts_at <= nowSeconds && nowSeconds <= (window.ends_at ?? Number.POSITIVE_INFINITY)
    if (isOpen && (active === undefined || window.starts_at > active.starts_at)) active = window
  }
  return active
}

/**
 * Returns the namespace that a rule applies to. A rule covers everything below its namespace, so
 * `bank.*` means the same as `bank`, and `*` covers whatever no other rule covers.
 */
function coveredBy(namespace: string): string {
  return namespace.replace(/(?:^|\.)[*#]$/, '')
}

/** The maximum number of rules in a policy. */
export const RULES_MAX = 10_000

export function tooManyRules(count: number): string {
  return `there are ${count} rules, and the limit is ${RULES_MAX}`
}

/**
 * Returns the problems with a list of rules, worded as the protocol reports them. The result is
 * empty if the rules are valid.
 * @param rules The rules to check. An undefined element stands for a rule that could not be parsed.
 */
export function ruleProblems(rules: readonly (NamespaceRule | undefined)[]): string[] {
  if (rules.length > RULES_MAX) return [tooManyRules(rules.length)]
  const problems: string[] = []
  const seen = new Set<string>()
  for (const [index, rule] of rules.entries()) {
    if (rule === undefined) continue
    const { cutover_windows: windows = [], namespace } = rule
    const at = `rules[${index}]`
    if (namespace.trim() === '') {
      problems.push(`${at}.namespace is empty`)
      continue
    }
    const covered = coveredBy(namespace)
    if (seen.has(covered)) problems.push(`${at}.namespace duplicate: ${namespace}`)
    seen.add(covered)
    if (hasWildcard(covered))
      problems.push(
        `${at}.namespace ${namespace} has a wildcard before its end: a rule covers all below a namespace`,
      )
    problems.push(...nameProblems(at, rule), ...windowProblems(at, windows))
  }
  return problems
}

function nameProblems(at: string, rule: NamespaceRule): string[] {
  const { owners, visibility, visibility_tenants = [] } = rule
  return Object.entries({ owners, visibility, visibility_tenants }).flatMap(([list, entries]) =>
    entries.flatMap((entry) => {
      const fault = nameEntryFault(entry)
      return fault === undefined ? [] : [`${at}.${list} ${entry} ${fault}`]
    }),
  )
}

function windowProblems(at: string, windows: readonly CutoverWindow[]): string[] {
  const problems: string[] = []
  for (const [index, { ends_at: end, starts_at: start }] of windows.entries()) {
    const window = `${at}.cutover_windows[${index}]`
    if (start <= 0) problems.push(`${window}.starts_at invalid`)
    else if (looksLikeMilliseconds(Math.max(start, end ?? 0)))
      problems.push(`${window} has a time in milliseconds, expected Unix seconds`)
    if (end !== undefined && end <= start) problems.push(`${window}.ends_at before starts_at`)
  }
  return problems
}
