/** A node's own plain sends skip the frame. Everything else about them is as for a client. */
import { describe, expect, it } from 'vitest'
import { CALL_LABEL, RawJson } from '../../../src/core/wire/index.ts'
import type { Client } from '../../../src/index.ts'
import { lifecycleOf } from '../../../src/node/app/index.ts'
import { measuredFabric } from '../../support/measured-fabric.ts'

type Sender = Pick<Client, 'send'>

interface Case {
  /** Node 0 has the queues, and node 1 has none. */
  readonly at: number
  readonly hasMiddleware: boolean
}

function nested(depth: number): unknown {
  return depth === 0 ? 1 : [nested(depth - 1)]
}

/** Each inner list is sent in one turn of the event loop. */
const TURNS: readonly (readonly Parameters<Sender['send']>[])[] = [
  [['mails', { to: 'ada', amount: 1.5 }]],
  [['mails', CALL_LABEL]],
  [['mails', 2n ** 60n]],
  [['mails', undefined]],
  [['mails', 'late', { priority: 3, headers: { by: 'test' } }]],
  [['mails', nested(2_000)]],
  [['mails', 'forbidden']],
  [['missing', 1]],
  [['odd\ud800', 1]],
  [1, 2, 3].map((code) => ['codes', code]),
]

async function observe({ at, hasMiddleware }: Case, by: 'node' | 'client') {
  using world = await measuredFabric(2, (index) => ({
    enableDefaultQueue: index === 0,
    queuePreset: 'reliable',
  }))
  const { fabric } = world
  const owner = fabric.node(0)
  await fabric.settle(owner.declareQueue('mails'))
  await fabric.settle(owner.declareQueue('odd\ud800'))
  await fabric.settle(owner.declareQueue('codes', { maxSize: 2 }))
  const sender: Sender = by === 'node' ? fabric.node(at) : await world.program('shop', at)
  await fabric.advance(2_000)
  const seen: unknown[] = []
  if (hasMiddleware)
    owner.use({
      before({ fun }, args) {
        if (!fun.startsWith('queue_send')) return
        seen.push([fun, ...args])
        if (args[1] === 'forbidden') throw new Error('refused by middleware')
      },
    })
  const before = owner.snapshot().rpc.commands_total
  const outcomes: string[] = []
  for (const turn of TURNS) {
    const sends = turn.map((send) => sender.send(...send))
    for (const one of await fabric.settle(Promise.allSettled(sends)))
      outcomes.push(one.status === 'fulfilled' ? 'sent' : String(one.reason))
  }
  const commands = owner.snapshot().rpc.commands_total - before
  const waiting = await fabric.settle(owner.anywhere.queues.peek('mails', { limit: 100 }))
  const stored = waiting.map(({ headers, payload, topic }) => ({ headers, payload, topic }))
  const measured: unknown[] = []
  for (const name of ['mails', 'codes', 'missing', 'queue_send', 'queue_send_many'])
    for (const { bytes, count, failures, losses } of await world.rowsOf(name))
      measured.push({ name, bytes, count, failures, losses })
  return { commands, measured, outcomes, seen, stored }
}

describe("a node's own sends", () => {
  it.each<Case>([
    { at: 0, hasMiddleware: false },
    { at: 0, hasMiddleware: true },
    { at: 1, hasMiddleware: false },
    { at: 1, hasMiddleware: true },
  ])('are stored, refused, intercepted and measured like those of a client: %o', async (given) => {
    const own = await observe(given, 'node')

    expect(own).toEqual(await observe(given, 'client'))
    expect(own.stored).toHaveLength(given.hasMiddleware ? 5 : 6)
    expect(own.outcomes.at(-1)).toContain('Queue at maximum capacity')
    expect(own.measured).toContainEqual(expect.objectContaining({ name: 'codes', count: 2 }))
  })

  it('may be retried if no node is known to have their queue', async () => {
    using world = await measuredFabric(2, () => ({ queuePreset: 'reliable' }))
    const { fabric } = world
    await fabric.settle(fabric.node(0).declareQueue('mails'))
    for (const sender of [fabric.node(0), await world.program('shop', 0)])
      await expect(fabric.settle(sender.send('mials', 1))).rejects.toMatchObject({
        errorCode: 'send_failed',
      })
  })

  it('are not told that a queue is missing because its node is stopping', async () => {
    using world = await measuredFabric(2, () => ({ enableDefaultQueue: true }))
    const { fabric } = world
    const [owner, sender] = [fabric.node(0), fabric.node(1)]
    await fabric.settle(owner.declareQueue('mails'))
    owner.register('slow', () => new Promise(() => {}))
    await fabric.advance(2_000)
    sender.call('slow').catch(() => {})
    await fabric.advance(100)
    // Without the wait for calls, the node closes its queues and then lingers for this request.
    lifecycleOf(owner).skipCallWait()
    void fabric.stopping(0)
    await fabric.advance(400)
    await expect(fabric.settle(sender.send('mails', 1))).rejects.toMatchObject({
      errorCode: 'queue_closed',
    })
  })

  it('have the lone surrogates of their raw JSON replaced', async () => {
    using world = await measuredFabric(1, () => ({ queuePreset: 'reliable' }))
    const { fabric } = world
    const node = fabric.node(0)
    const got: unknown[] = []
    await fabric.settle(node.declareQueue('mails'))
    node.consume('mails', ({ payload }) => void got.push(payload))
    for (const text of ['"\\ud800"', '"\ud800"'])
      await fabric.settle(node.send('mails', new RawJson(text)))
    await fabric.advance(1_000)
    expect(got).toEqual(['\ufffd', '\ufffd'])
  })

  it('show their payloads to middleware that is added while they wait for their turn', async () => {
    using world = await measuredFabric(1, () => ({ enableDefaultQueue: true }))
    const node = world.fabric.node(0)
    await world.fabric.settle(node.declareQueue('mails'))
    const sends: Promise<unknown>[] = []
    for (let count = 0; count < 2_000; count++) {
      sends.push(node.send('mails', 'hello'))
      // Any other request sends the waiting message at once.
      sends.push(node.anywhere.queues.list())
    }
    const seen = new Set<unknown>()
    node.use({ before: ({ fun }, args) => void (fun === 'queue_send' && seen.add(args[1])) })
    await world.fabric.settle(Promise.all(sends))
    expect([...seen]).toEqual(['hello'])
  })
})
