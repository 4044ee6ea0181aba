/**
 * Replays organisations and queues of the Python implementation step by step, and expects the same
 * blocks, decisions and refusals.
 */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { silentLog } from '../../../src/core/base/index.ts'
import {
  type Block,
  chainJson,
  createChain,
  createDao,
  createGenesis,
  createLedgerQueue,
  createSigner,
  type Dao,
  type DaoConfig,
  daoJson,
  decodeDao,
  type MemberInit,
  type PolicySpec,
  type Proposal,
  type ProposalInit,
  type QueueMessageInit,
  type QueueRouteInit,
  replayDao,
  type VoteChoice,
} from '../../../src/extras/ledger/index.ts'
import { createLedgerWorld, type LedgerWorld } from '../../support/ledger-world.ts'

const recorded = (name: string) =>
  JSON.parse(readFileSync(path.join(root, 'test', 'vectors', 'ledger', name), 'utf8'))

/** Returns the ids of the blocks and transactions that a step created. */
function idsOf(blocks: readonly Block[]): string[] {
  return blocks.flatMap(({ block_id, transactions }) => [
    ...transactions.map(({ transaction_id: id }) => id),
    block_id,
  ])
}

interface DaoStep {
  readonly at: number
  readonly operation: string
  readonly arguments: Readonly<Record<string, string>> & {
    readonly member: MemberInit
    readonly proposal: ProposalInit
  }
  readonly error?: string
  readonly height: number
}

describe('a recorded organisation', () => {
  const { config, created_at, executions, organisation, proposals, results, steps, votes } =
    recorded('dao.json') as {
      config: DaoConfig
      created_at: number
      executions: object
      organisation: {
        dao_id: string
        name: string
        description: string
        blockchain: { genesis_block: Block; blocks: Block[] }
      }
      proposals: Record<string, Proposal>
      results: Record<string, { calculated_at: number }>
      steps: DaoStep[]
      votes: object
    }
  const { blockchain, dao_id: id, description, name } = organisation
  const init = { id, name, description, config, createdAt: created_at }

  const operations: Readonly<Record<string, (dao: Dao, given: DaoStep['arguments']) => Dao>> = {
    add_member: (dao, { member }) => dao.addMember(member),
    update_member_voting_power: (dao, { member_id = '', new_voting_power }) =>
      dao.updateVotingPower(member_id, Number(new_voting_power)),
    create_proposal: (dao, { proposal, proposer_id = '' }) => {
      const {
        description: text,
        execution_data,
        proposal_id,
        proposal_type,
        title,
      } = proposal as Proposal
      return dao.propose(proposer_id, {
        proposal_id,
        proposal_type,
        title,
        description: text,
        execution_data,
      })
    },
    cast_vote: (dao, { proposal_id = '', reason, vote_choice, voter_id = '' }) =>
      dao.vote(voter_id, proposal_id, vote_choice as VoteChoice, reason),
    finalize_proposal: (dao, { proposal_id = '' }) => dao.finalize(proposal_id),
    execute_proposal: (dao, { executor_id = '', proposal_id = '' }) =>
      dao.execute(proposal_id, executor_id),
  }

  function run(world: LedgerWorld): Dao {
    const genesis = createGenesis(world, {
      miner: 'dao_genesis',
      block_id: blockchain.genesis_block.block_id,
    })
    let dao = createDao(world, {
      ...init,
      chain: createChain(world, {
        id: 'dao_governance',
        genesis,
        consensus: { block_time_target: 30 },
      }),
    })
    for (const { arguments: given, at, error, height, operation } of steps) {
      world.now = at
      const step = () => (operations[operation] as (typeof operations)[string])(dao, given)
      if (error === undefined) {
        world.ids.push(...idsOf(blockchain.blocks.slice(dao.chain.height, height)))
        dao = step()
      } else expect(step).toThrow(error)
      expect(dao.chain.height).toBe(height)
    }
    return dao
  }

  it('produces the same blocks and the same results', () => {
    const world = createLedgerWorld(created_at)
    const dao = run(world)
    expect(JSON.parse(chainJson(dao.chain))).toEqual(blockchain)
    for (const [proposal, result] of Object.entries(results)) {
      world.now = result.calculated_at
      expect(dao.result(proposal)).toEqual(result)
    }
    expect(Object.fromEntries(dao.proposals)).toEqual(proposals)
    expect(Object.fromEntries(dao.votes)).toEqual(votes)
    expect(Object.fromEntries(dao.executions)).toEqual(executions)
  })

  it('is serialized with all recorded fields and more, and read back without loss', () => {
    const world = createLedgerWorld(created_at)
    const dao = run(world)
    const text = daoJson(dao, world.now)
    expect(JSON.parse(text)).toMatchObject(organisation)
    expect(daoJson(decodeDao(world, text), world.now)).toBe(text)
    expect(() => decodeDao(world, organisation)).toThrow('saved without its proposals and votes')
  })

  it('can be reconstructed from its chain alone', () => {
    const world = createLedgerWorld(created_at)
    const dao = run(world)
    const replayed = replayDao(world, dao.chain, init)
    expect(JSON.parse(daoJson(replayed, world.now))).toEqual(JSON.parse(daoJson(dao, world.now)))
  })
})

interface QueueStep {
  readonly at: number
  readonly operation: string
  readonly arguments: readonly unknown[] & Readonly<Record<string, unknown>>
  readonly error?: string
  readonly result?: unknown
  readonly new_blocks: number
  readonly queued: readonly string[]
}

describe('a recorded queue', () => {
  const { chain, created_at, delivered, key, queue_id, steps } = recorded('queue.json') as {
    chain: { genesis_block: Block; blocks: Block[] }
    created_at: number
    delivered: string[]
    key: { private_key: string }
    queue_id: string
    steps: QueueStep[]
  }

  it('accepts the same messages for the same fees, delivers them in the same order, and records the same blocks', async () => {
    const world = createLedgerWorld(created_at)
    const dao = chain.blocks[0]?.transactions[0]?.receiver ?? ''
    world.ids.push(chain.genesis_block.block_id, dao.slice('dao_'.length))
    const timers = { after: () => () => {}, every: () => () => {} }
    const queue = createLedgerQueue(
      { ...world, timers, log: silentLog },
      { id: queue_id, signer: createSigner(key.private_key) },
    )
    const { governance } = queue
    const order: string[] = []

    const operations: Readonly<
      Record<string, (given: QueueStep['arguments']) => Promise<unknown>>
    > = {
      add_governance_member: ([id, power, tokens]) =>
        governance.addMember(String(id), Number(power), Number(tokens)),
      propose_fee_structure: ([id, spec]) => governance.proposeFees(String(id), spec as PolicySpec),
      propose_priority_algorithm: ([id, spec]) =>
        governance.proposePriorities(String(id), spec as PolicySpec),
      cast_vote: ([voter, proposal, choice]) =>
        governance.vote(String(voter), String(proposal), choice as VoteChoice),
      finalize_proposal: ([proposal]) => governance.finalize(String(proposal)),
      execute_governance_decision: ([proposal]) => governance.decide(String(proposal)),
      register_route: ([route, registrar]) =>
        queue.registerRoute(route as QueueRouteInit, String(registrar)),
      submit_message: async ({ computed_fee, payload_bytes, ...message }) => {
        const taken = await queue.submit({
          ...(message as unknown as QueueMessageInit),
          payload: Buffer.alloc(Number(payload_bytes), 'x'),
        })
        expect(taken.processing_fee).toBe(computed_fee)
        return true
      },
      process_next_message: async () => {
        const message = await queue.next()
        if (message === undefined) return null
        order.push(message.message_id)
        const { message_id, priority, processing_fee, retry_count, route_id, sender_id } = message
        return { message_id, sender_id, priority, processing_fee, retry_count, route_id }
      },
    }

    for (const step of steps) {
      const { arguments: given, at, error, new_blocks: count, operation, queued, result } = step
      world.now = at
      const { height } = queue.ledger.chain
      // A proposal and a policy get their id before they are recorded.
      const made = /"(?:prop|policy)_([0-9a-f-]{36})"/.exec(
        JSON.stringify(typeof result === 'string' ? [result] : result) ?? '',
      )?.[1]
      if (/^(?:propose|execute)/.test(operation) && made !== undefined) world.ids.push(made)
      world.ids.push(...idsOf(chain.blocks.slice(height, height + count)))
      const work = (operations[operation.split(',')[0] ?? ''] as (typeof operations)[string])(given)
      if (error !== undefined) await expect(work).rejects.toThrow(error)
      else if (operation === 'process_next_message') expect(await work).toEqual(result)
      else await work
      expect(queue.ledger.chain.height, operation).toBe(height + count)
      expect(queue.messages.map(({ message_id: id }) => id)).toEqual(queued)
    }
    expect(order).toEqual(delivered)
    expect(JSON.parse(chainJson(queue.ledger.chain))).toEqual(chain)
  })
})
