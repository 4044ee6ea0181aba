import { describe, expect, it } from 'vitest'
import { requestsIn, subscriptionIdIn } from './user-frames.ts'

const subscription = { subscription_id: 'inner' }

describe("a user's frame", () => {
  it.each<[Record<string, unknown>, number, string?]>([
    [{ role: 'rpc', cmds: [1, 2, 3], subscription_id: 'outer' }, 3],
    [{ role: 'rpc', cmds: [], subscription }, 1],
    [{ role: 'rpc-taken' }, 0],
    [{ role: 'rpc-cancel' }, 0],
    [{ role: 'pubsub-publish', rows: [1, 2] }, 1],
    [{ role: 'pubsub-publish-batch', rows: [1, 2] }, 2],
    [{ role: 'pubsub-subscribe', subscription }, 1, 'inner'],
    [{ role: 'presence-join', subscription }, 1, 'inner'],
    [{ role: 'presence-watch', subscription_id: 'outer' }, 1, 'outer'],
    [{ role: 'pubsub-unsubscribe', subscription_id: 'outer' }, 0, 'outer'],
    [{ role: 'pubsub-unsubscribe', subscription_id: 7 }, 0],
  ])('%j counts as %i requests, and concerns the subscription %s', (frame, requests, id) => {
    expect([requestsIn(frame), subscriptionIdIn(frame)]).toEqual([requests, id])
  })
})
