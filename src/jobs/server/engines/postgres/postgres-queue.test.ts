import { expect, it } from 'vitest'
import { fakePostgresQueue } from '../../../../../test/support/fake-postgres-queue.ts'
import { reachableBytes } from '../../../../../test/support/reachable-bytes.ts'
import { createVirtualEnv } from '../../../../core/base/index.ts'

it('a shared queue with a rate asks its store again when there may be more, and not before', async () => {
  const env = createVirtualEnv({ seed: 1 })
  let takes = 0
  const store = {
    fetch: async () => {
      takes++
      return { messages: [], waitSeconds: 2 }
    },
  }
  const queue = fakePostgresQueue(env, store, { max_deliveries_per_second: 0.5 })
  void queue.receive({ subscriberId: 'w', waitSeconds: 20 })
  await env.advance(1_900)
  const before = takes
  await env.advance(200)
  expect([before, takes]).toEqual([1, 2])
  await env.advance(10_000)
  expect(takes).toBe(7)
  queue.close()
})

it('a message that returns because its subscriber has gone is no failure of consumers', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const taken = [{ attempt: 1, body: '["m","q","at_least_once",0,null]\n1' }]
  const failures: unknown[] = []
  const store = {
    fetch: async () => ({ messages: taken.splice(0), waitSeconds: 0 }),
    fail: async (_queue: number, _claim: unknown, { detail }: { detail: string }) => {
      failures.push(detail)
      return { isDead: false }
    },
  }
  const queue = fakePostgresQueue(env, store)
  const subscription = { subscriberId: 's', topicPattern: '#', autoAcknowledge: false }
  const id = queue.subscribe({ ...subscription, deliver: () => {} })
  await env.advance(0)
  queue.unsubscribe(id, true)
  await env.advance(0)
  expect(failures).toEqual(['its subscriber has gone'])
  expect(queue.outcomes.streak(env.clock.monotonic())).toBeUndefined()
  queue.close()
})

it('a shared queue holds on to nothing that its store has returned earlier', async () => {
  const env = createVirtualEnv({ seed: 1 })
  let fetches = 0
  const store = {
    // Each answer takes 0.8 MB, which stands for the payloads of its messages.
    fetch: async () => ({ messages: [], waitSeconds: 0, padding: Array(100_000).fill(fetches++) }),
  }
  const queue = fakePostgresQueue(env, store)
  const before = reachableBytes()
  for (let poll = 0; poll < 20; poll++) {
    void queue.receive({ subscriberId: 'w', waitSeconds: 1 })
    await env.advance(2_000)
  }
  expect(fetches).toBeGreaterThanOrEqual(20)
  expect(reachableBytes() - before).toBeLessThan(2_000_000)
  queue.close()
})
