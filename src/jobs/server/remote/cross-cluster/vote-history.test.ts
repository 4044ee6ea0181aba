import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import { createMemoryData, openMemoryStorage } from '../../../storage/index.ts'
import type { QueueConsensusRequest } from '../../../wire/index.ts'
import type { QueueRegistry } from '../../registry/queue-registry.ts'
import { ClusterVotes } from './cluster-votes.ts'
import { VoteHistory } from './vote-history.ts'

const question = (id: string) =>
  ({
    consensus_id: id,
    queue_name: 'prices',
    topic: 'prices',
    delivery_guarantee: 'at_least_once',
  }) as QueueConsensusRequest

/** A node whose queue always has room, and a program that may say no. */
function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const data = createMemoryData()
  const queues = {
    get: () => ({ statistics: () => ({ current_queue_size: 0 }), config: { max_size: 1 } }),
  }
  return {
    data,
    env,
    start(refusal?: string) {
      const { keys } = openMemoryStorage(data)
      const votes = new ClusterVotes(
        () => queues as unknown as QueueRegistry,
        { refusalOf: () => undefined },
        new VoteHistory(env, () => keys),
      )
      votes.decideWith(() => refusal)
      return votes
    },
  }
}

describe('the vote of a node', () => {
  it('stays the same after a restart, whatever the node would say today', async () => {
    const { start } = setUp()
    expect(await start().answer(question('a'), 'oslo')).toBeUndefined()
    expect(await start('closed').answer(question('b'), 'oslo')).toBe('closed')
    const votes = start('closed')
    expect(await votes.answer(question('a'), 'oslo')).toBeUndefined()
    expect(await votes.answer(question('a'), 'rome')).toBe('closed')
    expect(await start().answer(question('b'), 'oslo')).toBe('it has already voted no')
  })

  it('does not depend on another one that cannot be read any more', async () => {
    const { data, env, start } = setUp()
    await start().answer(question('a'), 'oslo')
    const { keys } = openMemoryStorage(data)
    await keys.put('queue.votes', '1', '["b', env.clock.wall() * 1000 + 300_000)
    expect(await start('closed').answer(question('a'), 'oslo')).toBeUndefined()
  })

  it('is forgotten when its time is over', async () => {
    const { env, start } = setUp()
    await start().answer(question('a'), 'oslo')
    await env.advance(301_000)
    expect(await start('closed').answer(question('a'), 'oslo')).toBe('closed')
  })
})
