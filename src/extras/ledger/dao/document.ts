/**
 * The JSON form of an organisation. It extends the Python implementation's form, which omits
 * proposals and votes and therefore cannot be loaded again. This form contains the full state.
 */
import { type Env, isObject } from '../../../core/base/index.ts'
import { float, RawJson } from '../../../core/wire/index.ts'
import { type ChainRules, chainJson, decodeChain } from '../chain/chain.ts'
import type { Signer } from '../chain/keys.ts'
import { fieldsOf } from '../chain/record-text.ts'
import { spacedJson } from '../chain/text.ts'
import { createDao, type Dao } from './dao.ts'
import { DaoError } from './errors.ts'
import {
  type DaoConfig,
  type Execution,
  type Member,
  type Proposal,
  powerOf,
  totalPower,
  type Vote,
} from './organisation.ts'
import { tally } from './tally.ts'

const MONTH_SECONDS = 30 * 86_400

export interface DaoStatistics {
  readonly dao_id: string
  readonly name: string
  readonly dao_type: string
  readonly created_at: number
  readonly member_count: number
  readonly total_voting_power: number
  readonly treasury_balance: number
  readonly total_proposals: number
  readonly active_proposals: number
  readonly passed_proposals: number
  readonly executed_proposals: number
  readonly total_votes_cast: number
  readonly blockchain_height: number
  readonly governance_activity: {
    readonly proposals_last_30_days: number
    readonly avg_participation_rate: number
  }
}

/**
 * Computes an organisation's statistics.
 * @param now The current time, in Unix seconds.
 */
export function daoStatistics(dao: Dao, now: number): DaoStatistics {
  const { chain, config, members, treasury_balance, votes } = dao
  const proposals = [...dao.proposals.values()]
  const count = (wanted: Proposal['status']) =>
    proposals.filter(({ status }) => status === wanted).length
  const participation = proposals.reduce(
    (sum, proposal) => sum + tally(dao, proposal, config, now).participation_rate,
    0,
  )
  return {
    dao_id: dao.id,
    name: dao.name,
    dao_type: config.dao_type,
    created_at: dao.createdAt,
    member_count: [...members.values()].filter(({ is_active: isActive }) => isActive).length,
    total_voting_power: totalPower(dao),
    treasury_balance,
    total_proposals: proposals.length,
    active_proposals: count('active'),
    passed_proposals: count('passed'),
    executed_proposals: count('executed'),
    total_votes_cast: [...votes.values()].reduce((sum, cast) => sum + cast.length, 0),
    blockchain_height: chain.height,
    governance_activity: {
      proposals_last_30_days: proposals.filter(({ created_at: at }) => now - at <= MONTH_SECONDS)
        .length,
      avg_participation_rate: proposals.length === 0 ? 0 : participation / proposals.length,
    },
  }
}

/**
 * Serializes an organisation, including its chain.
 * @param now The current time, in Unix seconds.
 */
export function daoJson(dao: Dao, now: number): string {
  const { chain, config, executions, members, proposals, treasury_balance, votes } = dao
  const statistics = daoStatistics(dao, now)
  const { governance_activity: activity } = statistics
  return spacedJson({
    dao_id: dao.id,
    name: dao.name,
    description: dao.description,
    dao_type: config.dao_type,
    config: floats(config, ['quorum_threshold', 'approval_threshold', 'emergency_threshold']),
    blockchain: new RawJson(chainJson(chain)),
    members: byKey(members, (member) => floats(member, ['joined_at'])),
    statistics: {
      ...floats(statistics, ['created_at']),
      governance_activity: floats(activity, ['avg_participation_rate']),
    },
    proposals: byKey(proposals, (one) =>
      floats(one, ['created_at', 'voting_starts_at', 'voting_ends_at', 'execution_time']),
    ),
    votes: byKey(votes, (cast) => cast.map((vote) => floats(vote, ['cast_at']))),
    executions: byKey(executions, (execution) => floats(execution, ['executed_at'])),
    treasury_balance,
  })
}

function byKey<T>(map: ReadonlyMap<string, T>, shown: (value: T) => unknown): object {
  return Object.fromEntries([...map].map(([key, value]) => [key, shown(value)]))
}

/**
 * Marks the named properties to be written as floats, as in the Python implementation, even if they
 * are whole numbers.
 */
function floats<T extends object>(value: T, names: readonly (keyof T)[]): object {
  return {
    ...value,
    ...Object.fromEntries(names.map((name) => [name, float(value[name] as number)])),
  }
}

export interface DecodeDaoOptions {
  readonly rules?: ChainRules
  readonly signer?: Signer
}

/**
 * Restores an organisation from its JSON form.
 * @param given The output of {@link daoJson}, or the value parsed from it.
 * @throws {DaoError} If the organisation is incomplete or inconsistent.
 * @throws {ChainError} If its chain is malformed.
 * @throws {BlockError} If one of its blocks is invalid.
 */
export function decodeDao(
  env: Pick<Env, 'clock' | 'random'>,
  given: unknown,
  { rules, signer }: DecodeDaoOptions = {},
): Dao {
  const fields = fieldsOf(given, 'an organisation', DaoError)
  const parts = ['config', 'executions', 'members', 'proposals', 'statistics', 'votes']
  if (!parts.every((name) => isObject(fields[name])))
    throw new DaoError(
      'this organisation was saved without its proposals and votes, as Python nodes do, so it cannot be resumed',
    )
  const table = <T>(name: string) => new Map(Object.entries(fields[name] as Record<string, T>))
  const dao = createDao(env, {
    id: String(fields.dao_id),
    name: String(fields.name),
    description: String(fields.description),
    config: fields.config as DaoConfig,
    chain: decodeChain(fields.blockchain, env.clock.wall(), rules),
    createdAt: Number((fields.statistics as { created_at?: unknown }).created_at),
    organisation: {
      members: table<Member>('members'),
      proposals: table<Proposal>('proposals'),
      votes: table<readonly Vote[]>('votes'),
      executions: table<Execution>('executions'),
      treasury_balance: Number(fields.treasury_balance),
    },
    ...(signer !== undefined && { signer }),
  })
  const problem = daoProblem(dao)
  if (problem !== undefined) throw new DaoError(problem)
  return dao
}

/** Returns the first inconsistency in an organisation, or undefined if there is none. */
export function daoProblem({ members, proposals, votes }: Dao): string | undefined {
  for (const member of members.values())
    if (!(powerOf(member) >= 0)) return `Member ${member.member_id} has negative voting power`
  for (const { proposal_id, proposer_id } of proposals.values())
    if (!members.has(proposer_id))
      return `Proposal ${proposal_id} was made by ${proposer_id}, who is not a member`
  for (const { proposal_id, voter_id } of [...votes.values()].flat()) {
    if (!proposals.has(proposal_id)) return `there is a vote on the unknown proposal ${proposal_id}`
    if (!members.has(voter_id)) return `Voter ${voter_id} is not a member`
  }
  return undefined
}
