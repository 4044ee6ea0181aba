/**
 * An organisation as its chain records it: who holds a copy of the chain can see who voted what,
 * and counts for himself.
 *
 * A chain does not record the rules of the vote, nor notes about members and proposals: whoever
 * reads it brings the rules.
 */
import { type Env, isObject } from '../../../base/index.ts'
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

/** An organisation while its steps are read. */
interface Draft {
  readonly members: Map<string, Member>
  readonly proposals: Map<string, Proposal>
  readonly votes: Map<string, Vote[]>
  readonly executions: Map<string, Execution>
  treasury_balance: number
}

/**
 * @param init as it was created, with its id.
 * @throws DaoError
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
    // Others can put on record whatever they like, a vote of somebody else too. It is in no block
    // of an organisation.
    if (miner !== DAO_MINER) continue
    for (const transaction of transactions)
      if (transaction.receiver === init.id) take(transaction, draft, config)
  }
  return createDao(env, { ...given, organisation: draft })
}

function take(transaction: Transaction, draft: Draft, config: Dao['config']): void {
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

/** Undefined: it is none of the steps above. */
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

/** The deposit goes back to the proposer, or to the treasury if too few have voted. */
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
