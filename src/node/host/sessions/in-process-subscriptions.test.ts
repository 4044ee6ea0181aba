import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { TopicExchange } from '../../../core/pubsub/index.ts'
import { subscribeProgram } from './in-process-subscriptions.ts'

it('an application learns immediately that its subscription is refused', () => {
  const env = createVirtualEnv({ seed: 1 })
  let room = 1
  const exchange = new TopicExchange(env, {
    backlog: { bytesMax: 0, retentionSeconds: 0, messagesPerTopicMax: 0 },
    subscriptionsPerOwnerMax: 1,
    full: () => (exchange.subscriptionCount < room ? undefined : 'no room'),
  })
  const subscribe = (pattern: string) =>
    subscribeProgram({ env, exchange, settings: { name: 'a' } }, pattern, () => {})
  expect(() => subscribe('a.'.repeat(100))).toThrow('segments')
  const end = subscribe('orders.#')
  expect(() => subscribe('mails.#')).toThrow('mails.#: overloaded: no room')
  end()
  subscribe('mails.#')
  room = 2
  subscribe('orders.#')
  expect(exchange.subscriptionCount).toBe(2)
})
