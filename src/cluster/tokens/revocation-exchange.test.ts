import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import type { OutboundFrame, RevokedToken } from '../../core/wire/index.ts'
import { RevocationExchange } from './revocation-exchange.ts'

const lost: RevokedToken = { id: '1', name: 'anna', by: 'eve', at: 1, expires_at: 2 }
const other: RevokedToken = { ...lost, id: '2' }
const nameless = { name: '', by: '' }

function exchange(known: readonly RevokedToken[] = []) {
  const env = createVirtualEnv({ seed: 1 })
  const sent: [string, readonly RevokedToken[]][] = []
  const frames = new Set<unknown>()
  const link = { isOpen: true }
  const started = new RevocationExchange({
    timers: env.timers,
    clusterId: 'emea',
    links: {
      connectedWith: () => ['near', 'far', 'near2'],
      has: (id) => id !== 'old',
      clusterOf: (id) => (id === 'far' ? 'apac' : 'emea'),
      send(id, frame) {
        frames.add(frame)
        const { payload } = (frame as OutboundFrame).value as unknown as {
          payload: { revoked: readonly RevokedToken[] }
        }
        if (link.isOpen) sent.push([id, payload.revoked])
        return link.isOpen
      },
    },
    known: () => known,
    learn: (revoked) => revoked.filter(({ id }) => !known.some((one) => one.id === id)),
  })
  return { env, exchange: started, frames, link, sent }
}

it('a neighbour receives all revoked tokens when it links, unless it is a Python node', () => {
  const { exchange: one, sent } = exchange([lost])
  one.linked('near', true)
  one.linked('old', true)
  one.linked('near', false)
  expect(sent).toEqual([['near', [lost]]])
})

it('new revocations are forwarded to all neighbours but the sender, and without names to other clusters', async () => {
  const { exchange: one, sent } = exchange([lost])
  one.receiveFrame('near', { revoked: [lost, other] })
  expect(sent).toEqual([
    ['far', [{ ...other, ...nameless }]],
    ['near2', [other]],
  ])
  await one.informed
  one.receiveFrame('near2', { revoked: [lost] })
  expect(sent).toHaveLength(2)
})

it('a revocation is encoded once for all neighbours in a cluster', () => {
  const { exchange: one, frames, sent } = exchange()
  one.spread([lost])
  expect([sent.length, frames.size]).toEqual([3, 2])
})

it('a revocation that could not be sent to a neighbour is retried a second later', async () => {
  const { env, exchange: one, link, sent } = exchange([lost])
  link.isOpen = false
  one.spread([lost], 'far')
  link.isOpen = true
  await env.advance(1_000)
  expect(sent).toEqual([
    ['near', [lost]],
    ['near2', [lost]],
  ])
})
