import { beforeEach, describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import { RawJson } from '../../wire/index.ts'
import {
  PartialResultReceiver,
  partsText,
  reportIn,
  roomId,
} from '../forwarding/remote-partial-results.ts'
import { PartialResultSender, type Progress } from './partial-results.ts'

function setUp(window: number) {
  const env = createVirtualEnv({ seed: 1 })
  const sent: {
    readonly parts: readonly string[]
    readonly progress: Progress | undefined
    readonly isLast: boolean
  }[] = []
  const flow = new PartialResultSender(env.timers, {
    window,
    charactersMax: 100,
    send: (parts, progress, isLast) => void sent.push({ parts, progress, isLast }),
  })
  const settled: string[] = []
  const part = (value: unknown) =>
    void flow.part(value).then(
      () => settled.push(`${value}`),
      (error: Error) => settled.push(`${value}: ${error.message}`),
    )
  return { env, flow, part, sent, settled }
}

describe('outgoing partial results', () => {
  it('are sent immediately when they come one by one, and batched when they come in a burst', async () => {
    const { env, part, sent } = setUp(10)
    for (const value of [1, 2, 3]) part(value)
    await env.advance(5)
    part(4)
    expect(sent.map(({ parts }) => parts)).toEqual([['1'], ['2', '3'], ['4']])
  })

  it("never exceed the caller's window, because the function is made to wait", async () => {
    const { env, flow, part, sent, settled } = setUp(2)
    for (const value of [1, 2, 3]) part(value)
    await env.advance(5)
    expect(sent.flatMap(({ parts }) => parts)).toEqual(['1', '2'])
    expect(settled).toEqual(['1'])
    flow.taken(1)
    await env.advance(5)
    expect(sent.flatMap(({ parts }) => parts)).toEqual(['1', '2', '3'])
    flow.taken(3)
    await env.advance(5)
    expect(settled).toEqual(['1', '2', '3'])
  })

  it('are all sent before the result, and reporting one after the caller has gone fails', async () => {
    const { env, flow, part, sent, settled } = setUp(1)
    part(1)
    part(2)
    flow.progress({ percent: 50, step: null })
    flow.finish()
    expect(sent.at(-1)).toEqual({
      parts: ['2'],
      progress: { percent: 50, step: null },
      isLast: true,
    })
    part(3)
    await env.advance(5)
    expect(settled).toEqual(['1', '2', '3: the call has ended'])
    expect(env.pendingTimers).toBe(0)
  })

  it('are sent separately when together they exceed the frame limit', () => {
    const { flow, part, sent } = setUp(10)
    for (const length of [1, 60, 30, 5, 90]) part('x'.repeat(length))
    flow.finish()
    expect(sent.map(({ parts }) => parts.map(({ length }) => length - 2))).toEqual([
      [1],
      [60, 30],
      [5],
      [90],
    ])
  })

  it('are refused before they exhaust memory if the function does not await them', () => {
    const flow = new PartialResultSender(createVirtualEnv({ seed: 1 }).timers, {
      window: 1,
      charactersMax: Number.POSITIVE_INFINITY,
      send() {},
    })
    const part = new RawJson(`"${'x'.repeat(2 ** 24)}"`)
    for (let no = 0; no < 4; no++) void flow.part(part)
    expect(() => flow.part(part)).toThrow('await each report')
  })

  it('are refused when they exceed the frame limit', () => {
    expect(() => setUp(1).flow.part('x'.repeat(100))).toThrow(
      'a partial result has 102 characters, and the connection to the caller allows 100',
    )
  })
})

describe('partial results from another node', () => {
  const received: unknown[] = []
  const reporter = {
    takesParts: true,
    part: async (value: unknown) => void received.push((value as RawJson).text),
    progress() {},
  }
  beforeEach(() => void received.splice(0))

  it('are passed on as text, and acknowledged once they are consumed', async () => {
    const reception = new PartialResultReceiver(reporter, () => {})
    const rooms: unknown[] = []
    reception.receive(partsText(0, ['1.0', '{"a":[1]}'], undefined, false), (taken) =>
      rooms.push(taken),
    )
    reception.receive(partsText(2, [], undefined, true), (taken) => rooms.push(taken))
    await reception.finished()
    expect(received).toEqual(['1.0', '{"a":[1]}'])
    expect(rooms).toEqual([2])
    reception.abandon()
    expect(rooms).toEqual([2, null])
  })

  it.each([
    ['in between', [partsText(0, ['1'], undefined, false), partsText(2, ['3'], undefined, true)]],
    ['at the end', [partsText(0, ['1'], undefined, false)]],
  ])('fail the call when some were lost %s', async (_where, reports) => {
    const reception = new PartialResultReceiver(reporter, () => {})
    for (const report of reports) reception.receive(report, () => {})
    await expect(reception.finished()).rejects.toThrow('partial results were lost in transit')
  })

  it('use ids that cannot collide with those of answers', () => {
    expect(reportIn(roomId('01X'))).toEqual({ kind: 'room', requestId: '01X' })
    expect(reportIn('01X')).toBeUndefined()
  })
})
