/**
 * Rebuilds an organisation from its chain. Anyone with a copy of the chain can see how each member
 * voted, and count the votes independently.
 *
 * The chain does not record the voting rules or informational notes about members and proposals, so
 * the caller must supply the rules.
 */
import { type Env, isObject } from '../../../core/base/index.ts'
import type { Chain } from '../chain/chain.ts'
import { dataOf, type Transaction } from '../chain/transaction.ts'
import { createDao, type Dao, type DaoInit } from './dao.ts'
import {
  DAO_MINER,
  type Execution,
  type Member,
  type Proposal,
  totalPower,
  type Vote,
} from './organisation.ts'

/** The mutable state of an organisation during replay. */
interface Draft {
  readonly members: Map<string, Member>
  readonly proposals: Map<string, Proposal>
  readonly votes: Map<string, Vote[]>
  readonly executions: Map<string, Execution>
  treasury_balance: number
}

/**
 * Replays a chain and returns the resulting organisation.
 * @param init The options with which the organisation was created, including its id.
 * @throws {DaoError} If the options are invalid.
 */
export function replayDao(
  env: Pick<Env, 'clock' | 'random'>,
  chain: Chain,
  init: Omit<DaoInit, 'chain' | 'organisation'> & { readonly id: string },
): Dao {
  const given = { createdAt: chain.genesis.timestamp, ...init, chain }
  const { config } = createDao(env, given)
  const draft: Draft = {
    members: new Map(),
    proposals: new Map(),
    votes: new Map(),
    executions: new Map(),
    treasury_balance: 0,
  }
  for (const { miner, transactions } of chain.blocks()) {
    // Other writers can record anything, including a vote in another member's name. Such records
    // are never in a block mined by an organisation, so they are skipped.
    if (miner !== DAO_MINER) continue
    for (const transaction of transactions)
      if (transaction.receiver === init.id) applyStep(transaction, draft, config)
  }
  return createDao(env, { ...given, organisation: draft })
}

function applyStep(transaction: Transaction, draft: Draft, config: Dao['config']): void {
  const { fee, sender, timestamp: at } = transaction
  const { executions, members, proposals, votes } = draft
  const data = readable(transaction)
  const id = String(data?.proposal_id)
  const proposal = proposals.get(id)
  const member = members.get(sender)

  switch (data?.action) {
    case 'dao_join':
      members.set(sender, {
        member_id: sender,
        joined_at: at,
        delegated_to: null,
        is_active: true,
        ...(data.member_data as object),
      } as Member)
      return
    case 'update_voting_power':
      if (member !== undefined)
        members.set(sender, { ...member, voting_power: Number(data.new_power) })
      return
    case 'create_proposal': {
      const made = data.proposal_data as Pick<Proposal, 'proposal_id'>
      proposals.set(made.proposal_id, {
        ...made,
        proposer_id: sender,
        created_at: at,
        voting_starts_at: at,
        deposit_amount: fee,
        status: 'active',
        metadata: {},
        ...(config.keeps_total_power && { total_voting_power: totalPower(draft) }),
      } as Proposal)
      if (member !== undefined)
        members.set(sender, { ...member, token_balance: member.token_balance - fee })
      return
    }
    case 'cast_vote':
      castVote(id, sender, at, data, votes)
      return
    case 'finalize_proposal': {
      if (proposal === undefined) return
      finalize(proposal, data.result as VoteResult, draft, config)
      return
    }
    case 'execute_proposal': {
      if (proposal === undefined) return
      const error = typeof data.error === 'string' ? data.error : undefined
      executions.set(id, {
        proposal_id: id,
        executor_id: sender,
        execution_status: error === undefined ? 'executed' : 'failed',
        executed_at: at,
        execution_result: '',
        gas_used: 0,
        error_message: error ?? '',
      })
      if (error === undefined) proposals.set(id, { ...proposal, status: 'executed' })
    }
  }
}

/**
 * Parses a transaction's payload. Returns undefined if it is not a JSON object, and so cannot be
 * one of the organisation's steps.
 */
function readable(transaction: Transaction): Readonly<Record<string, unknown>> | undefined {
  try {
    const data = dataOf(transaction)
    return isObject(data) ? data : undefined
  } catch {
    return undefined
  }
}

function castVote(
  proposal: string,
  voter: string,
  at: number,
  data: Readonly<Record<string, unknown>>,
  votes: Draft['votes'],
): void {
  const vote = {
    voter_id: voter,
    proposal_id: proposal,
    vote_choice: data.vote_choice,
    voting_power_used: data.voting_power,
    cast_at: at,
    reason: data.reason,
    delegated_from: null,
  }
  const cast = votes.get(proposal) ?? []
  votes.set(proposal, cast)
  cast.push(vote as Vote)
}

interface VoteResult {
  readonly passed: boolean
  readonly quorum_reached: boolean
}

/**
 * Closes a proposal. If deposits are returned, the deposit goes back to the proposer, or to the
 * treasury if there was no quorum.
 */
function finalize(
  proposal: Proposal,
  { passed, quorum_reached: hasQuorum }: VoteResult,
  draft: Draft,
  config: Dao['config'],
): void {
  const { members, proposals } = draft
  proposals.set(proposal.proposal_id, { ...proposal, status: passed ? 'passed' : 'rejected' })
  if (!config.returns_deposits) return
  const { deposit_amount: deposit, proposer_id: by } = proposal
  const proposer = members.get(by)
  if (!hasQuorum || proposer === undefined) draft.treasury_balance += deposit
  else members.set(by, { ...proposer, token_balance: proposer.token_balance + deposit })
}
