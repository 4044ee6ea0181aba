/**
 * A DAO is an organisation whose members make proposals, vote on them, and execute those that pass.
 * Each step is recorded as a block in its chain.
 *
 * An organisation is immutable. Each operation returns a new one, whose chain has one more block.
 */
import type { Env } from '../../../core/base/index.ts'
import { float } from '../../../core/wire/index.ts'
import { createGenesis } from '../chain/block.ts'
import { type Chain, createChain, extended } from '../chain/chain.ts'
import { createSigner, generateKeyPair, type Signer } from '../chain/keys.ts'
import { spacedJson, uuid } from '../chain/text.ts'
import { createTransaction, type OperationType, signTransaction } from '../chain/transaction.ts'
import { type DaoConfigInit, daoConfig } from './config.ts'
import { DaoError } from './errors.ts'
import {
  DAO_MINER,
  type DaoConfig,
  type Execution,
  type Member,
  type Organisation,
  PROPOSAL_TYPES,
  type Proposal,
  type ProposalResult,
  powerOf,
  totalPower,
  type Vote,
  type VoteChoice,
  withEntry,
} from './organisation.ts'
import { tally } from './tally.ts'

export interface DaoInit {
  readonly name: string
  readonly description: string
  /** The organisation's id. Defaults to `dao_` followed by a random UUID. */
  readonly id?: string | undefined
  readonly config?: Partial<DaoConfigInit> | undefined
  /** The chain that records its steps. By default, a new chain is created. */
  readonly chain?: Chain | undefined
  /**
   * Signs the organisation's transactions if the chain requires signatures. By default, a new key
   * is generated.
   */
  readonly signer?: Signer | undefined
  readonly createdAt?: number | undefined
  /** The initial state. By default, there are no members and no proposals. */
  readonly organisation?: Organisation | undefined
}

export type MemberInit = Partial<Member> & Pick<Member, 'member_id' | 'voting_power'>

export interface ProposalInit
  extends Partial<Pick<Proposal, 'execution_data' | 'metadata' | 'proposal_id' | 'proposal_type'>> {
  readonly title: string
  readonly description: string
  /** A JSON value to use instead of `execution_data`. */
  readonly data?: unknown
}

/** The outcome of executing a proposal. An empty object means success. */
export interface ExecutionOutcome {
  /** The result, in hex. */
  readonly result?: string
  /** The error message if execution failed. The proposal can then be executed again. */
  readonly error?: string
}

interface DaoParts {
  readonly id: string
  readonly name: string
  readonly description: string
  readonly config: DaoConfig
  readonly chain: Chain
  readonly createdAt: number
  readonly signer: Signer | undefined
}

type DaoEnv = Pick<Env, 'clock' | 'random'>

const EMPTY_ORGANISATION: Organisation = {
  members: new Map(),
  proposals: new Map(),
  votes: new Map(),
  executions: new Map(),
  treasury_balance: 0,
}
const CHOICES: readonly unknown[] = ['for', 'against', 'abstain']

/**
 * Creates an organisation.
 * @throws {DaoError} If the name, description or configuration is invalid.
 */
export function createDao(env: DaoEnv, init: DaoInit): Dao {
  const { createdAt = env.clock.wall(), description, id = `dao_${uuid(env.random)}`, name } = init
  if (!name) throw new DaoError('DAO name cannot be empty')
  if (!description) throw new DaoError('DAO description cannot be empty')
  const chain =
    init.chain ??
    createChain(env, {
      id: 'dao_governance',
      genesis: createGenesis(env, { miner: 'dao_genesis' }),
      consensus: { block_time_target: 30 },
    })
  const signer =
    init.signer ??
    (chain.crypto.require_signatures ? createSigner(generateKeyPair(env).private_key) : undefined)
  const rules = daoConfig({
    dao_type: 'community_governance',
    membership_type: 'token_holder',
    ...init.config,
  })
  const parts = { id, name, description, config: rules, chain, createdAt, signer }
  return new Dao(env, parts, init.organisation ?? EMPTY_ORGANISATION)
}

export class Dao implements Organisation {
  readonly #env: DaoEnv
  readonly #parts: DaoParts
  readonly #organisation: Organisation

  /** Use {@link createDao} to create an instance. */
  constructor(env: DaoEnv, parts: DaoParts, organisation: Organisation) {
    this.#env = env
    this.#parts = parts
    this.#organisation = organisation
  }

  get id(): string {
    return this.#parts.id
  }
  get name(): string {
    return this.#parts.name
  }
  get description(): string {
    return this.#parts.description
  }
  get config(): DaoConfig {
    return this.#parts.config
  }
  get chain(): Chain {
    return this.#parts.chain
  }
  get createdAt(): number {
    return this.#parts.createdAt
  }
  get members(): Organisation['members'] {
    return this.#organisation.members
  }
  get proposals(): Organisation['proposals'] {
    return this.#organisation.proposals
  }
  get votes(): Organisation['votes'] {
    return this.#organisation.votes
  }
  get executions(): Organisation['executions'] {
    return this.#organisation.executions
  }
  get treasury_balance(): number {
    return this.#organisation.treasury_balance
  }
  /** The most recently created proposal. */
  get latestProposal(): Proposal | undefined {
    return [...this.proposals.values()].at(-1)
  }

  /** Returns the same organisation, with its future blocks appended to `chain`. */
  on(chain: Chain): Dao {
    return new Dao(this.#env, { ...this.#parts, chain }, this.#organisation)
  }

  /**
   * Adds a member.
   * @throws {DaoError} If the member already exists, has too little voting power, or is otherwise
   *   invalid.
   */
  addMember(given: MemberInit): Dao {
    const now = this.#env.clock.wall()
    const { member_id: id, voting_power: power } = given
    if (!id) throw new DaoError('Member ID cannot be empty')
    if (this.members.has(id)) throw new DaoError(`Member ${id} already exists`)
    if (!(power >= this.config.minimum_voting_power))
      throw new DaoError(`Voting power below minimum: ${power}`)
    if (given.delegated_to === id) throw new DaoError('Cannot delegate to self')
    const defaults = {
      token_balance: 0,
      reputation_score: 0,
      joined_at: now,
      delegated_to: null,
      is_active: true,
      metadata: {},
    }
    const member: Member = { ...defaults, ...given }
    const { metadata, reputation_score, token_balance, voting_power } = member
    return this.#recorded(
      { members: withEntry(this.members, id, member) },
      now,
      id,
      'federation_join',
      0,
      {
        action: 'dao_join',
        dao_id: this.id,
        member_data: { voting_power, token_balance, reputation_score, metadata },
      },
    )
  }

  /**
   * Changes a member's voting power.
   * @throws {DaoError} If the member does not exist or the power is negative.
   */
  updateVotingPower(memberId: string, power: number): Dao {
    const member = this.#member(memberId, `Member ${memberId} not found`)
    if (!(power >= 0)) throw new DaoError('Voting power cannot be negative')
    const members = withEntry(this.members, memberId, { ...member, voting_power: power })
    return this.#recorded({ members }, this.#env.clock.wall(), memberId, 'node_update', 1, {
      action: 'update_voting_power',
      dao_id: this.id,
      old_power: member.voting_power,
      new_power: power,
    })
  }

  /**
   * Creates a proposal and opens voting on it. The proposer pays the deposit.
   * @throws {DaoError} If the proposal is invalid or the proposer is not eligible.
   */
  propose(proposerId: string, given: ProposalInit): Dao {
    const now = this.#env.clock.wall()
    const { execution_delay_seconds: delay, proposal_deposit: deposit } = this.config
    const endsAt = now + this.config.voting_period_seconds
    const proposer = this.#member(proposerId, `Proposer ${proposerId} is not a member`)
    this.#checkProposer(proposer, now)
    const { data, description, metadata = {}, proposal_type = 'text_proposal', title } = given
    const {
      execution_data = data === undefined ? '' : Buffer.from(spacedJson(data)).toString('hex'),
    } = given
    const id = given.proposal_id ?? `prop_${uuid(this.#env.random)}`
    if (!id || !title || !description)
      throw new DaoError('a proposal must have an id, a title and a description')
    if (!PROPOSAL_TYPES.includes(proposal_type))
      throw new DaoError(
        `'${proposal_type}' is not a type of proposal: use one of ${PROPOSAL_TYPES.join(', ')}`,
      )
    if (this.proposals.has(id)) throw new DaoError(`Proposal ${id} already exists`)
    const proposal: Proposal = {
      proposal_id: id,
      proposer_id: proposerId,
      proposal_type,
      title,
      description,
      execution_data,
      created_at: now,
      voting_starts_at: now,
      voting_ends_at: endsAt,
      execution_time: endsAt + delay,
      deposit_amount: deposit,
      status: 'active',
      metadata,
      ...(this.config.keeps_total_power && { total_voting_power: totalPower(this) }),
    }
    const members = withEntry(this.members, proposerId, {
      ...proposer,
      token_balance: proposer.token_balance - deposit,
    })
    return this.#recorded(
      { members, proposals: withEntry(this.proposals, id, proposal) },
      now,
      proposerId,
      'consensus_vote',
      deposit,
      {
        action: 'create_proposal',
        dao_id: this.id,
        proposal_data: {
          proposal_id: id,
          proposal_type,
          title,
          description,
          execution_data,
          voting_ends_at: float(proposal.voting_ends_at),
          execution_time: float(proposal.execution_time),
        },
      },
    )
  }

  #checkProposer(proposer: Member, now: number): void {
    const { config } = this
    if (powerOf(proposer) < config.minimum_voting_power)
      throw new DaoError('Insufficient voting power to create proposal')
    if (proposer.token_balance < config.proposal_deposit)
      throw new DaoError('Proposer has insufficient tokens for proposal deposit')
    const recent = [...this.proposals.values()].filter(
      ({ created_at: at, proposer_id: by }) =>
        by === proposer.member_id && now - at < config.proposal_cooldown_seconds,
    )
    if (recent.length >= config.max_proposals_per_member)
      throw new DaoError('Proposal cooldown period not satisfied')
  }

  /**
   * Casts a vote with the member's current voting power.
   * @throws {DaoError} If the voter is not a member or has already voted, the proposal is not open
   *   for voting, or the choice is invalid.
   */
  vote(voterId: string, proposalId: string, choice: VoteChoice, reason = ''): Dao {
    const now = this.#env.clock.wall()
    const voter = this.#member(voterId, `Voter ${voterId} is not a member`)
    const { status, voting_ends_at: end, voting_starts_at: start } = this.#proposal(proposalId)
    if (status !== 'active' || now < start || now > end)
      throw new DaoError('Proposal is not in active voting period')
    const votes = this.votes.get(proposalId) ?? []
    if (votes.some(({ voter_id: id }) => id === voterId))
      throw new DaoError(`Voter ${voterId} has already voted on this proposal`)
    if (!CHOICES.includes(choice))
      throw new DaoError(`'${choice}' is not a vote: use for, against or abstain`)
    const power = powerOf(voter)
    const vote: Vote = {
      voter_id: voterId,
      proposal_id: proposalId,
      vote_choice: choice,
      voting_power_used: power,
      cast_at: now,
      reason,
      delegated_from: null,
    }
    return this.#recorded(
      { votes: withEntry(this.votes, proposalId, [...votes, vote]) },
      now,
      voterId,
      'consensus_vote',
      1,
      {
        action: 'cast_vote',
        dao_id: this.id,
        proposal_id: proposalId,
        vote_choice: choice,
        voting_power: power,
        reason,
      },
    )
  }

  /**
   * Closes a vote whose voting period is over, and records the result.
   * @throws {DaoError} If the proposal does not exist, is still open, or was already finalized.
   */
  finalize(proposalId: string): Dao {
    const now = this.#env.clock.wall()
    const proposal = this.#proposal(proposalId)
    if (now <= proposal.voting_ends_at) throw new DaoError('Voting period has not ended')
    if (proposal.status !== 'active')
      throw new DaoError(`Proposal ${proposalId} has already ended: it is ${proposal.status}`)
    const { proposal_passed: passed, quorum_reached, ...votes } = this.result(proposalId)
    const { votes_abstain, votes_against, votes_for } = votes
    const proposals = withEntry(this.proposals, proposalId, {
      ...proposal,
      status: passed ? ('passed' as const) : ('rejected' as const),
    })
    const deposits = this.config.returns_deposits
      ? this.#settleDeposit(proposal, quorum_reached)
      : {}
    return this.#recorded({ proposals, ...deposits }, now, DAO_MINER, 'consensus_vote', 0, {
      action: 'finalize_proposal',
      dao_id: this.id,
      proposal_id: proposalId,
      result: { passed, votes_for, votes_against, votes_abstain, quorum_reached },
    })
  }

  #settleDeposit(
    { deposit_amount: deposit, proposer_id: id }: Proposal,
    hasQuorum: boolean,
  ): Partial<Organisation> {
    const proposer = this.members.get(id)
    if (!hasQuorum || proposer === undefined)
      return { treasury_balance: this.treasury_balance + deposit }
    return {
      members: withEntry(this.members, id, {
        ...proposer,
        token_balance: proposer.token_balance + deposit,
      }),
    }
  }

  /** Returns the reason why a proposal cannot be executed now, or undefined if it can. */
  executionProblem(proposalId: string, executorId: string): string | undefined {
    const proposal = this.proposals.get(proposalId)
    if (proposal === undefined) return `Proposal ${proposalId} not found`
    if (!this.members.has(executorId)) return `Executor ${executorId} is not a member`
    const isDue = proposal.status === 'passed' && proposal.execution_time <= this.#env.clock.wall()
    return isDue ? undefined : 'Proposal cannot be executed yet'
  }

  /**
   * Records that a member has executed a passed proposal.
   * @throws {DaoError} If the proposal cannot be executed now.
   */
  execute(
    proposalId: string,
    executorId: string,
    { error, result = '' }: ExecutionOutcome = {},
  ): Dao {
    const problem = this.executionProblem(proposalId, executorId)
    if (problem !== undefined) throw new DaoError(problem)
    const now = this.#env.clock.wall()
    const proposal = this.#proposal(proposalId)
    const execution: Execution = {
      proposal_id: proposalId,
      executor_id: executorId,
      execution_status: error === undefined ? 'executed' : 'failed',
      executed_at: now,
      execution_result: result,
      gas_used: 0,
      error_message: error ?? '',
    }
    const proposals =
      error === undefined
        ? withEntry(this.proposals, proposalId, { ...proposal, status: 'executed' as const })
        : this.proposals
    const executions = withEntry(this.executions, proposalId, execution)
    return this.#recorded({ proposals, executions }, now, executorId, 'smart_contract', 10, {
      action: 'execute_proposal',
      dao_id: this.id,
      proposal_id: proposalId,
      execution_data: proposal.execution_data,
      executor: executorId,
      error,
    })
  }

  /**
   * Returns the current or final tally of a proposal.
   * @throws {DaoError} If the proposal does not exist.
   */
  result(proposalId: string): ProposalResult {
    return tally(this, this.#proposal(proposalId), this.config, this.#env.clock.wall())
  }

  /** Returns the proposals that are open for voting. */
  activeProposals(): Proposal[] {
    const now = this.#env.clock.wall()
    return [...this.proposals.values()].filter(
      ({ status, voting_ends_at: end, voting_starts_at: start }) =>
        status === 'active' && start <= now && now <= end,
    )
  }

  /** Returns a member's votes, newest first. */
  votesBy(memberId: string): Vote[] {
    return [...this.votes.values()]
      .flat()
      .filter(({ voter_id: id }) => id === memberId)
      .sort((a, b) => b.cast_at - a.cast_at)
  }

  #member(id: string, missing: string): Member {
    const member = this.members.get(id)
    if (member === undefined) throw new DaoError(missing)
    return member
  }

  #proposal(id: string): Proposal {
    const proposal = this.proposals.get(id)
    if (proposal === undefined) throw new DaoError(`Proposal ${id} not found`)
    return proposal
  }

  #recorded(
    change: Partial<Organisation>,
    now: number,
    sender: string,
    type: OperationType,
    fee: number,
    data: object,
  ): Dao {
    const { chain, signer } = this.#parts
    const made = createTransaction(this.#env, {
      sender,
      receiver: this.id,
      operation_type: type,
      fee,
      timestamp: now,
      data,
    })
    const transaction =
      chain.crypto.require_signatures && signer !== undefined ? signTransaction(made, signer) : made
    const { executions, members, proposals, treasury_balance, votes } = this
    return new Dao(
      this.#env,
      { ...this.#parts, chain: extended(this.#env, chain, DAO_MINER, [transaction]) },
      { executions, members, proposals, treasury_balance, votes, ...change },
    )
  }
}
