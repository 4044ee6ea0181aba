/**
 * What an organisation consists of: members, proposals and votes, by the names of their JSON form.
 * Times are Unix seconds.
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

/** Makes the blocks of all organisations, and no others. */
export const DAO_MINER = 'dao_manager'

export type DaoType = (typeof DAO_TYPES)[number]
export type ProposalType = (typeof PROPOSAL_TYPES)[number]
export type VoteChoice = 'for' | 'against' | 'abstain'
export type ProposalStatus =
  | 'draft'
  | 'active'
  | 'passed'
  | 'rejected'
  | 'executed'
  | 'cancelled'
  | 'expired'

export interface DaoConfig {
  readonly dao_type: DaoType
  /** A label. */
  readonly membership_type:
    | 'token_holder'
    | 'stake_based'
    | 'invite_only'
    | 'reputation_based'
    | 'delegation_based'
  readonly voting_period_seconds: number
  /** Between the end of the vote and the first moment at which the proposal can be executed. */
  readonly execution_delay_seconds: number
  /** Share of all voting power that has to take part; abstentions count. */
  readonly quorum_threshold: number
  /** Share of the votes for and against that has to be for. */
  readonly approval_threshold: number
  /** Tokens. */
  readonly proposal_deposit: number
  readonly minimum_voting_power: number
  /** Proposals of one member within the cool-down. */
  readonly max_proposals_per_member: number
  readonly proposal_cooldown_seconds: number
  /** In place of `approval_threshold`, for emergency actions. */
  readonly emergency_threshold: number
  /**
   * A deposit goes back to its proposer when the vote has a quorum, and to the treasury otherwise.
   * False: it is gone, as on Python nodes.
   */
  readonly returns_deposits: boolean
  /**
   * The quorum is a share of the power that all had when the proposal was made. False: of what they
   * have now, as on Python nodes.
   */
  readonly keeps_total_power: boolean
}

export interface Member {
  readonly member_id: string
  readonly voting_power: number
  readonly token_balance: number
  readonly reputation_score: number
  readonly joined_at: number
  /** A note: votes are cast by members themselves. */
  readonly delegated_to: string | null
  /** Others have no power. */
  readonly is_active: boolean
  readonly metadata: Readonly<Record<string, unknown>>
}

export interface Proposal {
  readonly proposal_id: string
  readonly proposer_id: string
  readonly proposal_type: ProposalType
  readonly title: string
  readonly description: string
  /** Hex. */
  readonly execution_data: string
  readonly created_at: number
  readonly voting_starts_at: number
  readonly voting_ends_at: number
  readonly execution_time: number
  readonly deposit_amount: number
  readonly status: ProposalStatus
  readonly metadata: Readonly<Record<string, unknown>>
  /** When it was made; only with `keeps_total_power`. */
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
  /** Hex. */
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

/** Never changes: whoever changes something makes another one. */
export interface Organisation {
  readonly members: ReadonlyMap<string, Member>
  readonly proposals: ReadonlyMap<string, Proposal>
  /** By proposal, in the order they were cast. */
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
