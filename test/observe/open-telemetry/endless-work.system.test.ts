import { context, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { type ReadableSpan, TracerProvider } from '@opentelemetry/sdk-trace'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { currentWorkIds } from '../../../src/core/base/index.ts'
import { startMonitored } from '../../support/monitored-node.ts'

const WAIT = { timeout: 60_000 }
const ROUNDS = 45
const spans: ReadableSpan[] = []

type Shop = Awaited<ReturnType<typeof startShop>>

async function startShop() {
  const monitored = await startMonitored()
  onTestFinished(monitored.stop)
  const { node } = monitored
  /** The trace of each round. */
  const ids: string[] = []
  await node.declareQueue('again')
  return {
    ...monitored,
    ids,
    /** Notes a round, and returns whether another should follow. */
    round(rounds = ROUNDS): boolean {
      const own = currentWorkIds()?.traceId as string
      return ids.push(trace.getActiveSpan()?.spanContext().traceId ?? own) < rounds
    },
    /** Resolves with the number of rounds in each trace. */
    async lengths(start: () => Promise<unknown>, rounds = ROUNDS): Promise<number[]> {
      node.register('connect', async () => void (await start()))
      await node.call('connect')
      await vi.waitFor(() => expect(ids).toHaveLength(rounds), WAIT)
      return [...Map.groupBy(ids, (id) => id).values()].map(({ length }) => length)
    },
  }
}

const CHAINS: Record<string, (shop: Shop) => Promise<() => Promise<unknown>>> = {
  async 'a job that submits itself'({ node, round }) {
    const submit = () => node.submit('again', null)
    node.consume('again', async () => void (round() && (await submit())))
    return submit
  },
  async 'a message that passes its headers on'({ node, round }) {
    node.consume('again', async ({ headers }) => {
      if (round()) await node.send('again', null, { headers })
    })
    return () => node.send('again', null)
  },
  async 'an event whose run sends it again'({ node, round }) {
    await node.workflow(
      'echo',
      async (run) => {
        if (await run.step('note', () => round())) await run.sendEvent('tell', 'rung', null)
      },
      { on: 'rung' },
    ).ready
    return () => node.events.send('rung', null)
  },
}

async function throughCalls({ node, round }: Shop, rounds: number) {
  const send = () => node.send('again', null)
  node.register('resend', send)
  node.consume('again', async () => void (round(rounds) && (await node.call('resend'))))
  return send
}

async function continuing({ node, round }: Shop) {
  await node.workflow('poll', async (run) => {
    const goesOn = await run.step('note', () => round(5))
    return goesOn ? run.continueAsNew(null) : undefined
  }).ready
  return () => node.workflows.start('poll', null)
}

function itEndsTraces(): void {
  it.each(Object.entries(CHAINS))('ends the trace of %s after 20 rounds', async (_, define) => {
    const shop = await startShop()
    const [first, ...others] = await shop.lengths(await define(shop))
    expect(first).toBe(20)
    expect(Math.max(...others)).toBeLessThanOrEqual(20)
    expect(others.length).toBeLessThanOrEqual(4)
  })

  it('gives each generation of a run its own trace', async () => {
    const shop = await startShop()
    expect(await shop.lengths(await continuing(shop), 5)).toEqual([1, 1, 1, 1, 1])
  })
}

describe('without OpenTelemetry', () => {
  itEndsTraces()

  it('ends a chain that has a call in each round', async () => {
    const shop = await startShop()
    expect((await shop.lengths(await throughCalls(shop, 510), 510))[0]).toBe(501)
  })

  it('does not take two calls that send in turn for a loop', async () => {
    const { ids, lengths, node, round } = await startShop()
    const sends = 260
    let waiting: (() => void) | undefined
    /** Lets the other call go on, and waits for it. */
    const yieldTurn = () =>
      new Promise<void>((resolve) => {
        waiting?.()
        waiting = resolve
      })
    node.consume('again', () => void round())
    node.register('spread', async () => {
      for (let n = 0; n < sends; n++) await yieldTurn().then(() => node.send('again', null))
      waiting?.()
    })
    await node.declareQueue('start')
    node.consume('start', () => Promise.all([node.call('spread'), node.call('spread')]))
    await lengths(() => node.send('start', null), 2 * sends)
    expect(new Set(ids).size).toBe(1)
  })

  it("keeps a generation's spans under the id that its steps have seen", async () => {
    const shop = await startShop()
    await shop.lengths(await continuing(shop), 5)
    for (const id of shop.ids)
      await vi.waitFor(async () => {
        const { body } = await shop.json(`/mgmt/v1/timelines/${id}?whole=true`)
        expect(
          body.spans.filter(({ name }: { name: string }) => name === 'poll/note'),
        ).toHaveLength(1)
      }, WAIT)
  })
})

describe('with OpenTelemetry', () => {
  beforeAll(() => {
    const onEnd = (span: ReadableSpan) => void spans.push(span)
    const processor = { onStart() {}, onEnd, async forceFlush() {}, async shutdown() {} }
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
    trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }))
  })
  afterAll(() => {
    for (const api of [trace, context]) api.disable()
  })

  const linksOf = (traceId: string | undefined) =>
    spans
      .filter((span) => span.spanContext().traceId === traceId)
      .flatMap(({ links }) => links.map((link) => link.context.traceId))

  itEndsTraces()

  it('ends a chain that has a call in each round, and links each trace to the one before', async () => {
    const shop = await startShop()
    expect(await shop.lengths(await throughCalls(shop, ROUNDS))).toEqual([20, 20, 5])
    expect([linksOf(shop.ids[20]), linksOf(shop.ids[40])]).toEqual([[shop.ids[0]], [shop.ids[20]]])
  })

  it("links a later generation to the run's sender, and adds no span to that trace", async () => {
    const shop = await startShop()
    await shop.lengths(await continuing(shop), 5)
    await vi.waitFor(() => expect(linksOf(shop.ids[4])).toEqual([shop.ids[0]]), WAIT)
    const ofSender = spans.filter((span) => span.spanContext().traceId === shop.ids[0])
    expect(ofSender.filter(({ name }) => name === 'process workflow.poll')).toHaveLength(1)
  })
})
