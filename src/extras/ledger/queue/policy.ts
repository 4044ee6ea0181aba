/** The policies that members have voted for, which govern fees, fairness and routes. */
import { type Env, isObject } from '../../../core/base/index.ts'
import { uuid } from '../chain/text.ts'
import type { Proposal } from '../dao/organisation.ts'
import type { QueueGuarantee, QueueMessage, QueuePriority } from './message.ts'

export type PolicyType = 'routing' | 'fees' | 'prioritization' | 'capacity' | 'general'

export interface PolicyParameters {
  readonly emergency_latency_max_ms: number
  readonly high_priority_latency_max_ms: number
  readonly normal_latency_max_ms: number
  readonly cost_optimization_enabled: boolean
  readonly preferred_routes: readonly string[]
  readonly base_fee_per_mb: number
  readonly priority_fee_multiplier: number
  readonly progressive_fee_enabled: boolean
  readonly max_queue_depth: number
  readonly max_retry_count: number
  readonly batch_size_limit: number
  /** The remaining fields of the policy specification, which are not known parameters. */
  readonly custom_parameters: Readonly<Record<string, unknown>>
}

export interface QueuePolicy {
  readonly policy_id: string
  readonly policy_name: string
  readonly policy_type: PolicyType
  readonly parameters: PolicyParameters
  readonly applicable_routes: readonly string[]
  /** When the policy takes effect, in Unix seconds. */
  readonly effective_from: number
  readonly effective_until: number | null
  readonly dao_proposal_id: string
  readonly created_by: string
  readonly approved_by_dao: boolean
  readonly metadata: {
    readonly scope: string
    readonly policy_type: PolicyType
    readonly affected_hubs: readonly string[]
    readonly affected_routes: readonly string[]
    readonly fairness_score: number
    readonly democratic_routing: boolean
    readonly cross_region_impact: boolean
    readonly custom_metadata: Readonly<Record<string, unknown>>
  }
}

export const POLICY_DEFAULTS: PolicyParameters = {
  emergency_latency_max_ms: 100,
  high_priority_latency_max_ms: 500,
  normal_latency_max_ms: 2_000,
  cost_optimization_enabled: true,
  preferred_routes: [],
  base_fee_per_mb: 5,
  priority_fee_multiplier: 2,
  progressive_fee_enabled: true,
  max_queue_depth: 10_000,
  max_retry_count: 3,
  batch_size_limit: 100,
  custom_parameters: {},
}

/** Specification fields that describe a policy and are not parameters. */
const DESCRIPTIVE: ReadonlySet<string> = new Set([
  'name',
  'description',
  'policy_name',
  'policy_type',
  'scope',
  'routes',
  'affected_hubs',
  'fairness',
  'progressive',
])

/** Builds the policy for a passed proposal. It takes effect immediately. */
export function policyOf(
  { clock, random }: Pick<Env, 'clock' | 'random'>,
  proposal: Proposal,
  spec: Readonly<Record<string, unknown>>,
): QueuePolicy {
  const { metadata, proposal_id, proposer_id } = proposal
  const type = (metadata.policy_type ?? 'general') as PolicyType
  const wanted = Object.entries(spec).filter(([name]) => !DESCRIPTIVE.has(name))
  const isKnown = ([name, value]: readonly [string, unknown]) =>
    Object.hasOwn(POLICY_DEFAULTS, name) &&
    typeof value === typeof POLICY_DEFAULTS[name as keyof PolicyParameters]
  const {
    affected_hubs = [],
    affects_routes = [],
    democratic_routing = false,
    fairness_score = 0.8,
    scope = 'local',
    ...others
  } = metadata
  const { policy_type: _, ...custom } = others
  return {
    policy_id: `policy_${uuid(random)}`,
    policy_name: String(spec.name),
    policy_type: type,
    parameters: {
      ...POLICY_DEFAULTS,
      ...Object.fromEntries(wanted.filter(isKnown)),
      custom_parameters: Object.fromEntries(wanted.filter((entry) => !isKnown(entry))),
    },
    applicable_routes: affects_routes as readonly string[],
    effective_from: clock.wall(),
    effective_until: null,
    dao_proposal_id: proposal_id,
    created_by: proposer_id,
    approved_by_dao: true,
    metadata: {
      scope: String(scope),
      policy_type: type,
      affected_hubs: affected_hubs as readonly string[],
      affected_routes: affects_routes as readonly string[],
      fairness_score: Number(fairness_score),
      democratic_routing: democratic_routing === true,
      cross_region_impact: false,
      custom_metadata: custom,
    },
  }
}

/** The policies that are in effect, in the order in which they were decided. */
export interface Policies {
  active(type?: PolicyType): readonly QueuePolicy[]
  add(policy: QueuePolicy): void
}

export function createPolicies({ clock }: Pick<Env, 'clock'>): Policies {
  /**
   * Each policy's validity period is converted to the monotonic clock, so that changes to the wall
   * clock cannot affect agreed rules.
   */
  const decided: {
    readonly policy: QueuePolicy
    readonly fromMs: number
    readonly untilMs: number
  }[] = []
  return {
    active(type) {
      const nowMs = clock.monotonic()
      const inForce = decided.filter(
        ({ fromMs, policy: { approved_by_dao, policy_type }, untilMs }) =>
          (type === undefined || policy_type === type) &&
          approved_by_dao &&
          nowMs >= fromMs &&
          nowMs <= untilMs,
      )
      return inForce.map(({ policy }) => policy)
    },
    add(policy) {
      const { effective_from: from, effective_until: until } = policy
      const now = clock.wall()
      const monotonicOf = (at: number): number => clock.monotonic() + (at - now) * 1000
      const untilMs = until === null ? Number.POSITIVE_INFINITY : monotonicOf(until)
      decided.push({ policy, fromMs: monotonicOf(from), untilMs })
    },
  }
}

/** Returns a numeric custom parameter, or `fallback` if the policy has none with that name. */
export function customNumber({ parameters }: QueuePolicy, name: string, fallback: number): number {
  const value = parameters.custom_parameters[name]
  return typeof value === 'number' ? value : fallback
}

const PRIORITY_PRICE: Readonly<Record<QueuePriority, number>> = {
  emergency: 5,
  high: 1.5,
  normal: 1,
  low: 0.5,
  bulk: 0.1,
}
const GUARANTEE_PRICE: Readonly<Record<QueueGuarantee, number>> = {
  at_most_once: 0.5,
  at_least_once: 1,
  exactly_once: 2,
  ordered: 1.5,
}
const KIB_CHARGED_MAX = 100

/** Computes a message's fee. Without a fee policy, all messages cost the same. */
export function feeOf(
  { delivery_guarantee, payload, priority }: QueueMessage,
  policies: readonly QueuePolicy[],
): number {
  const size = Math.min(payload.length / 1024, KIB_CHARGED_MAX)
  return policies.reduce(
    (fee, { parameters: { base_fee_per_mb: least, priority_fee_multiplier: multiplier } }) => {
      return Math.max(
        Math.trunc(
          fee * size * multiplier * PRIORITY_PRICE[priority] * GUARANTEE_PRICE[delivery_guarantee],
        ),
        least,
      )
    },
    1,
  )
}

/**
 * Parses a proposal's policy specification. Returns an empty object if the JSON is not an object.
 */
export function specOf({ execution_data: data }: Proposal): Readonly<Record<string, unknown>> {
  const spec: unknown = JSON.parse(Buffer.from(data, 'hex').toString())
  return isObject(spec) ? spec : {}
}
