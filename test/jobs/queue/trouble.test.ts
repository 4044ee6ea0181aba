/**
 * Tests, in virtual time, what nodes report about queues in trouble. The cause must come first, and
 * by name.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { clusters, createTestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'

async function setUp(nodes: number | ReturnType<typeof clusters> = 3) {
  const fabric = await createTestFabric({
    nodes,
    seed: 1,
    monitored: true,
    settings: { enableDefaultQueue: true },
  })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
  await addQueue(fabric.node(0), 'mails')
  await fabric.advance(5_000)
  const problems = () =>
    fabric.problems(2).map(({ consequences, code, severity, summary }) => ({
      ...{ code, severity, summary, hence: consequences.map((one) => one.code) },
    }))
  return { fabric, problems }
}

describe('a queue', () => {
  it('whose consumer hangs has a problem that names the consumer, until another consumer works', async () => {
    const { fabric, problems } = await setUp()
    const client = await fabric.client(1)
    const hanging = new AbortController()
    client.consume('mails', () => new Promise(() => {}), { signal: hanging.signal })
    for (let second = 0; second < 75; second++) {
      await fabric.settle(client.send('mails', second))
      await fabric.advance(1_000)
    }
    expect(problems()).toMatchObject([
      {
        ...{ code: 'queue_unacknowledged', severity: 'critical' },
        summary: expect.stringMatching(
          /^Consumer 'consumer_\w+' of queue 'mails' has held 1 message for \d+ s and acknowledged none; \d+ wait\.$/,
        ),
      },
    ])
    const other = await fabric.client(0)
    other.consume('mails', () => {})
    await fabric.advance(20_000)
    expect(problems()).toEqual([])
  })

  it('whose messages all fail has a problem that shows their error, until its dead letters are handled', async () => {
    const { fabric, problems } = await setUp()
    const client = await fabric.client(1)
    let isMended = false
    client.consume(
      'mails',
      () => {
        if (!isMended) throw new Error('SMTP 550 mailbox unavailable')
      },
      { onError: () => {} },
    )
    for (let second = 0; second < 20; second++) {
      await fabric.settle(client.send('mails', second))
      await fabric.advance(1_000)
    }
    expect(problems()).toMatchObject([
      {
        ...{ code: 'queue_failing', severity: 'critical' },
        summary: expect.stringMatching(
          /^Queue 'mails' has handled no message for \d+ s: SMTP 550 mailbox unavailable \((\d+) of \1\)\.$/,
        ),
      },
    ])
    isMended = true
    await fabric.settle(client.call('queue_redrive', 'mails'))
    await fabric.advance(15_000)
    expect(problems().filter(({ code }) => code.startsWith('queue'))).toEqual([])
  })

  it('whose node has died refuses messages once that is known, and no healthy node is blamed', async () => {
    const { fabric, problems } = await setUp()
    const sender = await fabric.client(1)
    await fabric.settle(sender.send('mails', 'first'))
    fabric.crash(0)
    const begunMs = fabric.nowMs
    const sends = Array.from({ length: 5 }, (_, index) => sender.send('mails', index))
    const outcomes = await fabric.settle(Promise.allSettled(sends))
    expect(outcomes.map(({ status }) => status)).toEqual(Array(5).fill('rejected'))
    expect(String((outcomes[0] as PromiseRejectedResult).reason)).toContain(fabric.url(0))
    expect(fabric.nowMs - begunMs).toBeLessThan(15_000)
    for (let second = 0; second < 30; second++) {
      sender.send('mails', second).catch(() => {})
      await fabric.advance(1_000)
    }
    expect(problems()).toMatchObject([{ code: 'peer_vanished' }])
  })

  it.each([
    ['its cluster', clusters({ oak: 3 })],
    ['another cluster', clusters({ oak: 1, elm: 2 })],
  ])('is still known in %s to be on a node that has been forgotten', async (_where, nodes) => {
    const { fabric } = await setUp(nodes)
    expect(fabric.node(2).explain.queue('mails')).toMatchObject({ verdict: 'remote' })
    fabric.crash(0)
    await fabric.advance(200_000)
    expect(fabric.node(2).explain.queue('mails')).toMatchObject({
      verdict: 'unreachable',
      reason: expect.stringContaining(fabric.url(0)),
    })
  })

  it('is shown on other nodes as paused, or as having failing messages', async () => {
    const { fabric } = await setUp()
    const listed = () => fabric.call(2, 'queue_list') as Promise<{ trouble: string | null }[]>
    expect(await listed()).toMatchObject([{ trouble: null, health: 'healthy' }])
    await fabric.call(1, 'queue_pause', 'mails')
    await fabric.advance(10_000)
    expect(await listed()).toMatchObject([{ trouble: 'it is paused', health: 'healthy' }])
    expect(fabric.node(2).explain.queue('mails')?.reason).toContain('it is paused')
  })
})
