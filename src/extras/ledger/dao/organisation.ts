/**
 * The types of an organisation's state: members, proposals and votes. Field names match the JSON
 * form, and times are in Unix seconds.
 */

export const DAO_TYPES = [
  'federation_governance',
  'project_funding',
  'technical_committee',
  'community_governance',
  'resource_allocation',
  'protocol_upgrade',
] as const
export const PROPOSAL_TYPES = [
  'constitutional_change',
  'budget_allocation',
  'member_admission',
  'member_removal',
  'parameter_change',
  'contract_execution',
  'text_proposal',
  'emergency_action',
  'protocol_upgrade',
] as const

/** The miner name on the blocks of all organisations. No other blocks use it. */
export const DAO_MINER = 'dao_manager'

export type DaoType = (typeof DAO_TYPES)[number]
export type ProposalType = (typeof PROPOSAL_TYPES)[number]
export type VoteChoice = 'for' | 'against' | 'abstain'
export type ProposalStatus =
  'draft' | 'active' | 'passed' | 'rejected' | 'executed' | 'cancelled' | 'expired'

export interface DaoConfig {
  readonly dao_type: DaoType
  /** A descriptive label that has no effect on behaviour. */
  readonly membership_type:
    | 'token_holder'
    | 'stake_based'
    | 'invite_only'
    | 'reputation_based'
    | 'delegation_based'
  readonly voting_period_seconds: number
  /**
   * The delay between the end of voting and the earliest time at which the proposal can be
   * executed.
   */
  readonly execution_delay_seconds: number
  /** The fraction of total voting power that must take part. Abstentions count as taking part. */
  readonly quorum_threshold: number
  /** The fraction of the votes that must be in favour, not counting abstentions. */
  readonly approval_threshold: number
  /** The number of tokens that a member pays to make a proposal. */
  readonly proposal_deposit: number
  readonly minimum_voting_power: number
  /** The maximum number of proposals that one member can make within the cooldown period. */
  readonly max_proposals_per_member: number
  readonly proposal_cooldown_seconds: number
  /** The threshold that replaces `approval_threshold` for emergency actions. */
  readonly emergency_threshold: number
  /**
   * If true, a deposit is returned to its proposer when the vote reaches a quorum, and goes to the
   * treasury otherwise. If false, the deposit is lost, as on Python nodes.
   */
  readonly returns_deposits: boolean
  /**
   * If true, the quorum is based on the total voting power at the time of the proposal. If false,
   * it is based on the current total, as on Python nodes.
   */
  readonly keeps_total_power: boolean
}

export interface Member {
  readonly member_id: string
  readonly voting_power: number
  readonly token_balance: number
  readonly reputation_score: number
  readonly joined_at: number
  /** This field is informational only. Members always cast their own votes. */
  readonly delegated_to: string | null
  /** Whether the member is active. Inactive members have no voting power. */
  readonly is_active: boolean
  readonly metadata: Readonly<Record<string, unknown>>
}

export interface Proposal {
  readonly proposal_id: string
  readonly proposer_id: string
  readonly proposal_type: ProposalType
  readonly title: string
  readonly description: string
  /** The data for executing the proposal, in hex. */
  readonly execution_data: string
  readonly created_at: number
  readonly voting_starts_at: number
  readonly voting_ends_at: number
  readonly execution_time: number
  readonly deposit_amount: number
  readonly status: ProposalStatus
  readonly metadata: Readonly<Record<string, unknown>>
  /**
   * The total voting power at the time of the proposal. It is set only with `keeps_total_power`.
   */
  readonly total_voting_power?: number
}

export interface Vote {
  readonly voter_id: string
  readonly proposal_id: string
  readonly vote_choice: VoteChoice
  readonly voting_power_used: number
  readonly cast_at: number
  readonly reason: string
  readonly delegated_from: null
}

export interface Execution {
  readonly proposal_id: string
  readonly executor_id: string
  readonly execution_status: 'executed' | 'failed'
  readonly executed_at: number
  /** The result, in hex. */
  readonly execution_result: string
  readonly gas_used: number
  readonly error_message: string
}

export interface ProposalResult {
  readonly proposal_id: string
  readonly total_voting_power: number
  readonly votes_for: number
  readonly votes_against: number
  readonly votes_abstain: number
  readonly total_voters: number
  readonly quorum_reached: boolean
  readonly proposal_passed: boolean
  readonly calculated_at: number
  readonly participation_rate: number
  readonly approval_rate: number
}

/** The immutable state of an organisation. Each change creates a new object. */
export interface Organisation {
  readonly members: ReadonlyMap<string, Member>
  readonly proposals: ReadonlyMap<string, Proposal>
  /** The votes on each proposal, in the order in which they were cast. */
  readonly votes: ReadonlyMap<string, readonly Vote[]>
  readonly executions: ReadonlyMap<string, Execution>
  readonly treasury_balance: number
}

export function powerOf({ is_active: isActive, voting_power: power }: Member): number {
  return isActive ? power : 0
}

export function totalPower({ members }: Organisation): number {
  let sum = 0
  for (const member of members.values()) sum += powerOf(member)
  return sum
}

export function withEntry<T>(
  map: ReadonlyMap<string, T>,
  key: string,
  value: T,
): ReadonlyMap<string, T> {
  return new Map(map).set(key, value)
}
