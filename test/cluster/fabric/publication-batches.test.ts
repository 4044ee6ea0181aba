/** Follows many publications from one event loop turn through a fabric, in virtual time. */
import { expect, it, onTestFinished } from 'vitest'
import { clusters, createTestFabric, line } from '../../../src/testing.ts'

const SHAPES = {
  'a line': line(3),
  'a chain of clusters': clusters({ a: 1, b: 1, c: 1 }, [
    ['a', 'b'],
    ['b', 'c'],
  ]),
}

it.each(Object.entries(SHAPES))(
  'a batch reaches each node of %s, once and in order',
  async (_name, nodes) => {
    const fabric = await createTestFabric({ nodes, seed: 5 })
    onTestFinished(() => fabric.close())
    const received: unknown[][] = [[], [], []]
    for (const [index, seen] of received.entries()) {
      const client = await fabric.client(index)
      await fabric.settle(
        client.subscribe('a.*', ({ headers, payload, topic }) =>
          seen.push({ topic, payload, headers }),
        ),
      )
    }
    await fabric.advance(5_000)
    const publisher = await fabric.client(0)
    await fabric.settle(
      Promise.all([1, 2, 3].map((n) => publisher.publish('agreeing.on.batches', n))),
    )
    const sent = Array.from({ length: 40 }, (_, n) => ({
      topic: `a.${n >> 3}`,
      payload: { n },
      headers: n % 7 === 0 ? { reply_to: `reply.${n}` } : {},
    }))
    await fabric.settle(
      Promise.all(
        sent.map(({ headers, payload, topic }) => publisher.publish(topic, payload, headers)),
      ),
    )
    // In a line, the first node tries to dial the last one before it sends the copies through its
    // neighbour.
    await fabric.advance(15_000)
    expect(received).toEqual([sent, sent, sent])
    expect(fabric.node(1).explainTopic('reply.14').nodes).toContainEqual(
      expect.objectContaining({ reason: 'reply_route' }),
    )
  },
)
