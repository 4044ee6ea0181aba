/** Tests that a message which is too large for one node fails alone, in virtual time. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { NodeQueues } from '../../../src/node/app/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'

const LIMIT_BYTES = 200_000
const LARGE = 'x'.repeat(300_000)

/** The nodes form the line 0 - 1 - 2, and only `strict` has a low limit. */
async function lineWith(strict: number, dialed: 'middle' | 'ends'): Promise<TestFabric> {
  const peersOf = (index: number): number[] => {
    if (dialed === 'middle') return index === 1 ? [] : [1]
    return index === 1 ? [0, 2] : []
  }
  const fabric = await createTestFabric({
    nodes: 3,
    seed: 5,
    start: false,
    network: { exactBytes: true },
    settings: (index: number) => ({
      gossipInterval: 0.5,
      enableDefaultQueue: true,
      peers: peersOf(index).map((peer) => `ws://n${peer}:7000`),
      ...(index === strict && { peerMessageBytesMax: LIMIT_BYTES }),
    }),
  })
  onTestFinished(() => fabric.close())
  fabric.cut(0, 2)
  fabric.cut(2, 0)
  for (const index of dialed === 'middle' ? [1, 0, 2] : [0, 2, 1]) await fabric.start(index)
  fabric.register(2, 'length', (text: string) => text.length)
  fabric.register(2, 'report', () => LARGE)
  await fabric.advance(5_000)
  expect(await fabric.settle(fabric.node(0).call('length', 'abc'))).toBe(3)
  return fabric
}

const queuesOf = (fabric: TestFabric, index: number) => fabric.node(index).queues as NodeQueues
const NODES = [0, 1, 2]
const lostLinks = (fabric: TestFabric) =>
  NODES.flatMap((index) => fabric.node(index).diagnosis().peers).filter(
    ({ link }) => link?.last_disconnect_at != null,
  )
const refusals = (fabric: TestFabric) =>
  NODES.flatMap((index) => fabric.node(index).diagnosis().refusals)
    .filter(({ reason }) => reason === 'message_too_large')
    .map(({ kind, particulars, subject }) => [kind, subject, particulars?.node])

const CASES = NODES.flatMap((strict) =>
  (['middle', 'ends'] as const).map((dialed) => ({ strict, dialed })),
)

describe.each(CASES)('with a low limit on node $strict, and dials to the $dialed', (given) => {
  const { dialed, strict } = given

  it.each([
    ['request', 'length', [LARGE]],
    ['answer', 'report', []],
  ])('a large %s fails at once, names that node, and breaks no link', async (_, fun, args) => {
    const fabric = await lineWith(strict, dialed)
    const startedMs = fabric.nowMs
    const outcome = await fabric.settle(fabric.node(0).call(fun, ...args)).catch(String)
    expect(outcome).toMatch(/ha(s|ve) about \d+ bytes, more than the link/)
    expect(outcome).toContain(`peer_message_bytes_max on ${fabric.url(strict)}`)
    expect(fabric.nowMs - startedMs).toBeLessThan(1_000)
    expect(lostLinks(fabric)).toEqual([])
    expect(refusals(fabric)).toEqual([['call', fun, fabric.url(strict)]])
  })

  // The sender's own limit does not restrict what it writes as a listener.
  if (strict === 0) return

  it('a large publication fails or is reported, and the next one arrives', async () => {
    const fabric = await lineWith(strict, dialed)
    const received: unknown[] = []
    fabric.node(2).subscribe(['news'], (message) => void received.push(message))
    await fabric.advance(5_000)
    // The publisher knows only the limit of its own link.
    const publishLarge = () => fabric.node(0).publish('news', LARGE)
    if (strict === 1) expect(publishLarge).toThrow(`peer_message_bytes_max on ${fabric.url(1)}`)
    else publishLarge()
    fabric.node(0).publish('news', 'small')
    await fabric.advance(5_000)
    expect(received).toHaveLength(1)
    expect(lostLinks(fabric)).toEqual([])
    expect(refusals(fabric)).toEqual(strict === 1 ? [] : [['delivery', 'news', fabric.url(strict)]])
  })

  it('a large send to a queue fails at once, and names that node', async () => {
    const fabric = await lineWith(strict, dialed)
    await addQueue(fabric.node(2), 'mails')
    await fabric.advance(5_000)
    const startedMs = fabric.nowMs
    const send = (text: string) => fabric.settle(queuesOf(fabric, 0).sendAnywhere('mails', text))
    const outcome = await send(LARGE)
    expect(outcome.error_code).toBe('message_too_large')
    expect(outcome.error_message).toContain(`peer_message_bytes_max on ${fabric.url(strict)}`)
    expect(fabric.nowMs - startedMs).toBeLessThan(1_000)
    expect(lostLinks(fabric)).toEqual([])
    expect(refusals(fabric)).toHaveLength(1)
    expect(await send('small')).toMatchObject({ success: true })
  })
})
