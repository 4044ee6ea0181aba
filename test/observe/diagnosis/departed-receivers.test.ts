/** A node that leaves in good order is a problem only while messages miss it. */
import { describe, expect, it } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

async function shop(topic = 'shop.sold', ofPublisher = {}) {
  const fabric = await createTestFabric({
    nodes: 3,
    seed: 1,
    monitored: true,
    settings: (at) => ({ enableDefaultQueue: true, ...(at === 0 && ofPublisher) }),
  })
  const serve = async (index: number) => {
    await fabric.settle(fabric.node(index).declareQueue('mails'))
    return fabric.node(index).subscribe(topic, () => {})
  }
  const unsubscribe = await serve(2)
  await fabric.advance(5_000)
  const client = await fabric.client(0)
  const run = async (seconds: number, work: () => Promise<unknown>) => {
    for (let left = seconds; left > 0; left--) {
      work().catch(() => {})
      await fabric.advance(1_000)
    }
  }
  return {
    fabric,
    serve,
    unsubscribe,
    publish: (seconds: number, topics = [topic]) =>
      run(seconds, async () => Promise.all(topics.map((name) => client.publish(name, 1)))),
    send: (seconds: number) => run(seconds, () => client.send('mails', 1)),
    departures: () => fabric.problems(0).filter(({ summary }) => summary.includes('has left')),
    [Symbol.dispose]: () => fabric[Symbol.dispose](),
  }
}

describe('publications', () => {
  it('name the node of their last subscriber, until it is back', async () => {
    using one = await shop()
    await one.publish(5)
    await one.fabric.stop(2)
    await one.publish(30)
    expect(one.departures()).toMatchObject([
      { code: 'topic_unheard', summary: expect.stringContaining(one.fabric.url(2)) },
    ])

    await one.fabric.start(2)
    await one.serve(2)
    await one.publish(60)
    expect(one.departures()).toEqual([])
  })

  it('are no longer reported once another node has a subscriber', async () => {
    using one = await shop()
    await one.publish(5)
    await one.fabric.stop(2)
    await one.publish(30)
    one.fabric.node(1).subscribe('shop.#', () => {})
    await one.publish(7)
    expect(one.departures()).toEqual([])
  })

  it('do not blame a node whose subscriber had left before it', async () => {
    using one = await shop()
    await one.publish(5)
    one.unsubscribe()
    await one.publish(20)
    await one.fabric.stop(2)
    await one.publish(30)
    expect(one.departures()).toEqual([])
  })

  it('do not blame a node that had left while another subscriber was there', async () => {
    using one = await shop()
    const unsubscribe = one.fabric.node(0).subscribe('shop.sold', () => {})
    await one.fabric.stop(2)
    await one.publish(20)
    unsubscribe()
    await one.publish(30)
    expect(one.departures()).toEqual([])
  })

  it('are one problem for all topics of a pattern, and none for a doctor of 0.7', async () => {
    using one = await shop('order.*')
    await one.fabric.stop(2)
    await one.publish(
      20,
      Array.from({ length: 250 }, (_, id) => `order.${id}`),
    )
    expect(one.departures()).toMatchObject([{ subject: 'order.*' }])
    const { refusals } = one.fabric.node(0).diagnosis()
    expect(refusals.filter(({ kind }) => kind === 'publication')).toEqual([])
  })

  it("do not report the end of a user's own subscription", async () => {
    using one = await shop('user.ada.mail')
    await one.publish(5)
    await one.fabric.stop(2)
    await one.publish(30)
    expect(one.departures()).toEqual([])
  })

  it("leave the user's id out of a topic that a setting blocks", async () => {
    using one = await shop('user.ada.mail', { fabricRoutingEnabled: false })
    await one.publish(20)
    const problems = one.fabric.problems(0)
    expect(problems).toMatchObject([{ code: 'publication_refused', subject: 'user.*.mail' }])
    expect(JSON.stringify(problems)).not.toContain('ada')
  })
})

describe('sends', () => {
  it('name the node that had their queue, until another node has it', async () => {
    using one = await shop()
    await one.send(5)
    await one.fabric.stop(2)
    await one.send(30)
    expect(one.departures()).toMatchObject([
      { code: 'queue_away', summary: expect.stringContaining(one.fabric.url(2)) },
    ])

    await one.serve(1)
    await one.fabric.advance(7_000)
    expect(one.departures()).toEqual([])
  })

  it('raise nothing about a node that restarts', async () => {
    using one = await shop()
    await one.send(5)
    await one.fabric.stop(2)
    await one.send(9)
    expect(one.departures()).toEqual([])
  })
})
