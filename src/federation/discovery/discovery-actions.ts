/**
 * The operator actions that change what a node shows of the fabric, defined for the action table.
 */
import { Type } from 'typebox'
import { type ActionOutcome, actionsOn } from '../../cluster/contract/index.ts'
import { counted } from '../../core/base/index.ts'
import { type NamespaceRule, namespaceRule, type QueryFields } from '../../core/wire/index.ts'
import type { Discovery } from './running-discovery.ts'

const action = actionsOn<Discovery>('node')

interface PolicyInput {
  readonly rules?: readonly unknown[]
  readonly no_rules?: boolean
  readonly enabled?: boolean
  readonly default_allow?: boolean
}

export const discoveryActions = [
  action({
    name: 'resync-resolver',
    title: 'Copy the catalog again',
    description: 'Rebuild the resolver cache of a node from its catalog',
    done: 'given a new copy of the catalog',
    permission: 'operate',
    endsWithProcess: true,
    isRare: true,
    preview({ status }, { name }) {
      const { enabled, entry_counts: counts } = status().resolver()
      if (!enabled) throw notResolver(name)
      const entries = Object.values(counts).reduce((sum, count) => sum + count, 0)
      return `the resolver of ${name} drops its copy of ${counted(entries, 'announced thing')}, and makes a new one`
    },
    run(discovery, { name }) {
      const entries = discovery.resync()
      if (entries === undefined) throw notResolver(name)
      return {
        summary: `the resolver of ${name} has a new copy of ${counted(entries, 'announced thing')}`,
        details: { entries },
        undo: null,
      }
    },
  }),
  action({
    name: 'namespace-policy',
    replaces: () => 'discovery_policy_rules',
    title: 'Replace namespace rules',
    description:
      'Replace the rules that control who can see the functions, queues and services of a node. Omitted inputs keep their current values',
    done: 'given other namespace rules',
    permission: 'administer',
    isRare: true,
    input: {
      rules: Type.Optional(
        Type.Array(Type.Unknown(), {
          description: 'Each as JSON, as mpreg discovery policy export prints it',
        }),
      ),
      no_rules: Type.Optional(Type.Boolean({ default: false, description: 'Remove all rules' })),
      enabled: Type.Optional(Type.Boolean({ description: 'Whether the rules are enforced' })),
      default_allow: Type.Optional(
        Type.Boolean({ description: 'Whether names without a rule are visible to everyone' }),
      ),
    },
    preview({ checkRules, policy }, { input, name }) {
      const { enabled, rules } = policy
      const after = checkRules(requestOf(input))
      return `${name} gets ${counted(after, 'namespace rule')} in place of ${rules.length}${(input.enabled ?? enabled) ? '' : ', and none of them holds'}`
    },
    async run(discovery, { actor, input, name }): Promise<ActionOutcome> {
      const { defaultAllow, enabled, rules: before } = discovery.policy
      const outcome = (await discovery.replaceRules(requestOf(input), actor)) as Replaced
      if (!outcome.applied) throw new Error(outcome.errors.join('; '))
      return {
        summary: `${name} has ${counted(outcome.rule_count, 'namespace rule')} in place of ${before.length}${switchesOf({ defaultAllow, enabled }, input)}`,
        details: { rules: outcome.rule_count, rules_before: before.length },
        undo: {
          action: 'namespace-policy',
          input: {
            ...(before.length === 0 ? { no_rules: true } : { rules: before.map(asJson) }),
            enabled,
            default_allow: defaultAllow,
          },
        },
      }
    },
  }),
]

interface Replaced {
  readonly applied: boolean
  readonly errors: readonly string[]
  readonly rule_count: number
}

/**
 * Converts the action's input into a request to replace the rules.
 * @throws {Error} If both `rules` and `no_rules` are given.
 */
function requestOf({ no_rules: isEmpty = false, ...request }: PolicyInput): QueryFields {
  if (isEmpty && request.rules !== undefined)
    throw new Error('give rules, or no_rules, and not both')
  return isEmpty ? { ...request, rules: [] } : request
}

function asJson(rule: NamespaceRule): unknown {
  return JSON.parse(namespaceRule.write(rule))
}

function notResolver(name: string): Error {
  return new Error(`${name} keeps no copy of the catalog: discovery_resolver_mode is not set there`)
}

/** Continues a sentence about the rules with the switches that an action has changed. */
function switchesOf(
  before: { readonly defaultAllow: boolean; readonly enabled: boolean },
  { default_allow: allows, enabled }: { default_allow?: boolean; enabled?: boolean },
): string {
  const changed = [
    enabled === !before.enabled && `${enabled ? 'enforces' : 'ignores'} its rules`,
    allows === !before.defaultAllow && `${allows ? 'allows' : 'hides'} names without a rule`,
  ]
  const words = changed.filter(Boolean).join(' and ')
  return words && `, and now ${words}`
}
