/**
 * The settings that say who may see and do what: discovery scopes, namespace rules, rights and
 * credentials. Namespace rules are also sent between nodes, so they keep the snake_case keys of the
 * wire format, even in code.
 */
import { MANAGEMENT_ROLES } from '../wire/index.ts'
import {
  boolean,
  type Kind,
  list,
  nullable,
  object,
  oneOf,
  optional,
  refine,
  required,
  secret,
  setting,
  string,
  text,
  unixSeconds,
} from './kinds.ts'
import { exactName, namePatterns, topicPatterns } from './name-kinds.ts'
import { quote } from './report.ts'

/** Discovery scopes from the narrowest to the widest. */
const discoveryScopes = ['local', 'zone', 'region', 'global'] as const
export type DiscoveryScope = (typeof discoveryScopes)[number]

type GivenScope = DiscoveryScope | 'cluster'

/**
 * A scope name, matched case-insensitively. `cluster` is another name for `zone`, and a blank
 * string becomes null.
 */
export function optionalScope(): Kind<DiscoveryScope | null, GivenScope | null> {
  const name = `one of ${discoveryScopes.map((scope) => `"${scope}"`).join(', ')}`
  return nullable(
    refine(
      { ...(string() as Kind<string, GivenScope>), name, choices: discoveryScopes },
      (given, place) => {
        const wanted = given.trim().toLowerCase()
        if (wanted === '') return null
        const scope = discoveryScopes.find(
          (known) => known === (wanted === 'cluster' ? 'zone' : wanted),
        )
        return scope ?? place.badValue(`expected ${name}, got ${quote(given)}`)
      },
    ),
  )
}

/** A list of scopes. Blank entries are dropped. */
export function scopeList(): Kind<
  readonly DiscoveryScope[],
  GivenScope | null | readonly (GivenScope | null)[]
> {
  const scopes = list(optionalScope())
  return {
    ...refine(scopes, (given) => given.filter((scope) => scope !== null)),
    show: (value) => value,
  }
}

const cutoverWindow = object({
  starts_at: required(unixSeconds({ above: 0 }), 'Start of the window.'),
  ends_at: optional(nullable(unixSeconds({ above: 0 })), 'End of the window. Null means open.'),
  export_scopes: optional(
    scopeList(),
    'Scopes exported in the window. Empty means those of the rule.',
  ),
  allow_summaries: optional(
    nullable(boolean()),
    'Overrides `allow_summaries` of the rule. Null means no override.',
  ),
})

export const namespaceRule = object({
  namespace: required(text(), 'Namespace; the rule covers everything below it too.'),
  owners: optional(namePatterns(), 'Clusters that may announce entries here. Empty means all.'),
  visibility: optional(namePatterns(), 'Clusters that may see the namespace.'),
  visibility_tenants: optional(
    namePatterns(),
    'Tenants that may see the namespace. If both lists are empty, everyone may; `*` is every cluster or tenant.',
  ),
  export_scopes: optional(scopeList(), 'Scopes summaries may be exported to. Empty means all.'),
  allow_summaries: optional(boolean(), 'Whether summaries are exported.'),
  cutover_windows: optional(
    list(cutoverWindow),
    'Time windows in which summaries are exported. An empty list means always.',
  ),
  policy_version: optional(nullable(string()), "The operator's own label for this version."),
})

export const coordinationRight = object({
  prefix: required(
    string(),
    'Prefix of the keys and lock names that the rule covers. The longest matching prefix wins.',
  ),
  writers: required(
    namePatterns(),
    'Names of the tokens, API keys and tenants that may set these keys and take these locks. An empty list allows no one.',
  ),
  readers: optional(
    namePatterns(),
    'Who may read these keys and locks, in addition to the writers. An empty list allows everyone.',
  ),
})

const tokenRightFields = object({
  role: setting(
    nullable(oneOf(MANAGEMENT_ROLES)),
    null,
    'Role of the token in the dashboard and the monitoring API. With null, the token grants no additional access there.',
  ),
  call: optional(
    namePatterns(),
    'Functions that the token may call, such as `shop.*`. Built-in functions such as `queue_send` and `kv_get` must be allowed here too.',
  ),
  publish: optional(
    topicPatterns(),
    'Topics that the token may publish to, such as `orders.*.created`.',
  ),
  subscribe: optional(
    topicPatterns(),
    'Topics that the token may subscribe to. These patterns must cover every topic that a subscription matches.',
  ),
})

export const tokenRight: typeof tokenRightFields = {
  ...tokenRightFields,
  check(raw, place) {
    const right = tokenRightFields.check(raw, place)
    if (right === undefined || right.role === null) return right
    const { call, publish, subscribe } = raw as Readonly<Record<string, unknown>>
    const hasLists = [call, publish, subscribe].some((list) => list !== undefined && list !== null)
    // Empty lists allow nothing, but beside a role they cannot be told from lists that are omitted.
    if (hasLists && right.call.length + right.publish.length + right.subscribe.length === 0)
      return place.badValue(
        'has a role and only empty lists, so the token could do everything in the fabric: list what it may do, or remove the lists',
      )
    return right
  },
}

export const tenantCredential = object({
  tenantId: required(exactName(), 'Tenant of connections with this token.'),
  token: required(secret(), 'The token, which must match exactly.'),
  scheme: setting(
    refine(string(), (scheme) => scheme.trim().toLowerCase() || 'bearer'),
    'bearer',
    '`bearer` or `api-key`.',
  ),
})
