import { expect, it } from 'vitest'
import { fakePostgresQueue } from '../../../../../test/support/fake-postgres-queue.ts'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import type { PostgresQueueState } from '../../../storage/index.ts'

const IDLE = {
  ...{ waiting: 0, delayed: 0, inFlight: 0, dead: 0, held: 0 },
  ...{ firstConfig: null, isPaused: false, hasFailures: false },
} as PostgresQueueState

/** A consumer has waited for a second in vain, and the queue has been polled meanwhile. */
async function idleQueue() {
  const env = createVirtualEnv({ seed: 1 })
  const statements: string[] = []
  const store = {
    async fetch() {
      statements.push('fetch')
      return { messages: [], waitSeconds: 0 }
    },
    jobs: {
      leaseFailure: async () => void statements.push('lease'),
    },
  }
  const queue = fakePostgresQueue(env, store)
  void queue.receive({ subscriberId: 'w', waitSeconds: 1 })
  await env.advance(500)
  await queue.engine.polled(IDLE)
  await env.advance(510)
  statements.length = 0
  async function ask(waitSeconds = 1): Promise<string[]> {
    void queue.receive({ subscriberId: 'w', waitSeconds })
    await queue.jobs.leaseFailure()
    await env.advance(1)
    queue.close()
    return statements.sort()
  }
  return { ask, engine: queue.engine, env }
}

type Idle = Awaited<ReturnType<typeof idleQueue>>

it.each<[string, (idle: Idle) => unknown, string[]]>([
  ['nothing', () => {}, []],
  ['a wake-up', ({ engine }) => engine.wakeUps.wakeThisNode(), ['fetch', 'lease']],
  ['a failed poll', ({ engine }) => engine.pollFailed('down'), ['fetch', 'lease']],
  ['a pause of the consumer', ({ env }) => env.advance(200), ['fetch']],
  ['missed polls', ({ env }) => env.advance(2_000), ['fetch', 'lease']],
  ['a failed job', ({ engine }) => engine.polled({ ...IDLE, hasFailures: true }), ['lease']],
])('asks the database only what may have changed after %s', async (_, happen, expected) => {
  const idle = await idleQueue()
  await happen(idle)
  expect(await idle.ask()).toEqual(expected)
})

it('fetches for a wait that may end before the next poll', async () => {
  expect(await (await idleQueue()).ask(0.1)).toEqual(['fetch'])
})
