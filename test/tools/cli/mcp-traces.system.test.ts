/** An agent follows a failure to its trace and its log lines, through a real MCP client. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { CallSpan, TracedWork } from '../../../src/core/wire/index.ts'
import {
  type FailingShop,
  MARKUP,
  OPERATOR,
  READER,
  startFailingShop,
} from '../../observe/monitoring/failing-shop.ts'
import { type Agent, connectAgent } from '../../support/mcp-client.ts'

let shop: FailingShop
let operator: Agent
let reader: Agent

beforeAll(async () => {
  shop = await startFailingShop()
  const agentWith = (token: string) =>
    connectAgent([], { MPREG_MONITORING_URL: shop.web.url, MPREG_MONITORING_TOKEN: token })
  ;[operator, reader] = await Promise.all([agentWith(OPERATOR), agentWith(READER)])
}, 180_000)

afterAll(async () => {
  await Promise.all([operator?.client.close(), reader?.client.close()])
  await shop?.stop()
})

async function answerOf(...call: Parameters<Agent['call']>) {
  const { advice, data, isError, text } = await operator.call(...call)
  expect({ isError, text }).toEqual({ isError: false, text })
  expect(advice).not.toContain(MARKUP)
  return data.answer
}

const namesOf = (rows: readonly (CallSpan | TracedWork)[]) => rows.map(({ name }) => name).sort()

describe('the tools of mpreg mcp', { timeout: 120_000 }, () => {
  it.for([
    [{ outcomes: ['failed'] }, ['checkout', 'reserve']],
    [{ outcomes: ['failed'], names: ['check*'], releases: ['r2'] }, ['checkout']],
    [{ error: 'SOLD OUT', nodes: ['stock-2'], clusters: ['shop'], last_seconds: 600 }, ['reserve']],
    [{ attributes: ['item=coffee'] }, ['reserve']],
    [{ releases: ['r1'] }, []],
    [{ clusters: ['other'] }, []],
    [{ slower_than_ms: 600_000 }, []],
    [{ since: 1_000, until: 2_000 }, []],
  ] as const)('search traces with %j', async ([filter, names]) => {
    expect(namesOf((await answerOf('trace', filter)).traces)).toEqual(names)
  })

  it('list the latest calls without a filter, and refuse an id with one', async () => {
    expect((await answerOf('trace', { names: [], error: '' })).calls).not.toEqual([])
    expect((await operator.call('trace', { id: 'a', names: ['b'] })).isError).toBe(true)
  })

  it('open the whole trace by any id, and still show the part that the id names', async () => {
    const whole = await answerOf('trace', { id: shop.traceId.slice(0, 8) })
    expect(whole).toMatchObject({ trace_id: shop.traceId, good: { name: 'checkout' } })
    expect(whole.spans[1].stack[0]).toContain('reserveItem')
    expect(await answerOf('trace', { id: whole.spans[0].id })).toMatchObject({
      call: { function: 'checkout' },
      spans: whole.spans,
      lines: whole.lines,
    })
    const part = await answerOf('trace', { id: whole.spans[1].id })
    expect(namesOf(part.spans)).not.toContain('checkout')
    expect(part.whole).toMatchObject({ trace_id: shop.traceId, spans: whole.spans })
  })

  it('watch the work that ends meanwhile, and none from before', async () => {
    const watching = answerOf('trace', { watch_seconds: 3, names: ['reserve'], limit: 2 })
    let isWatching = true
    const ids: string[] = []
    void watching.finally(() => {
      isWatching = false
    })
    while (isWatching) ids.push(await shop.fail('cocoa'))
    const { omitted, traces } = await watching
    expect(namesOf(traces)).toEqual(['reserve', 'reserve'])
    expect(ids).toEqual(expect.arrayContaining(traces.map((one: TracedWork) => one.trace_id)))
    expect(omitted).toBeGreaterThan(0)
    expect((await operator.call('trace', { watch_seconds: 1, last_seconds: 5 })).isError).toBe(true)
  })

  it('say what a reader does not get', async () => {
    const { advice, data, text } = await reader.call('trace', { id: shop.traceId })
    expect(text).not.toContain('reserveItem')
    expect(data.answer.lacks).toEqual([expect.stringMatching(/stacks.*stock-2.*missing/)])
    expect(advice).toContain('"lacks"')
  })

  it('read the lines of one trace by any id', async () => {
    const { spans } = await answerOf('trace', { id: shop.traceId })
    await shop.fail('cocoa')
    for (const id of [shop.traceId, spans[1].id]) {
      const { lines } = await answerOf('logs', { id })
      const ids = new Set(lines.map((line: { trace_id: string }) => line.trace_id))
      expect([...ids]).toEqual([shop.traceId])
    }
    expect((await answerOf('logs', { id: shop.traceId, node: 'web-1' })).nodes).toEqual(['web-1'])
    expect((await operator.call('logs', { id: shop.traceId, node: 'web-9' })).isError).toBe(true)
  })
})
