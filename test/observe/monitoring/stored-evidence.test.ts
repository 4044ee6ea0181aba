/** What a simulated node has kept of its traces and its log is there after a crash. */
import { expect, it } from 'vitest'
import type { SettingsInput } from '../../../src/index.ts'
import type { RunningNode } from '../../../src/node/app/lifecycle/running-node.ts'
import type {
  FabricLogViews,
  LogsQuestion,
  ManagementViews,
} from '../../../src/observe/http-api/index.ts'
import { OPERATOR, type Plan, READER, startTracedFabric } from './traced-fabric.ts'

/** A simulated machine keeps any storage on its disk. */
const DISK: SettingsInput = { persistenceConfig: { mode: 'memory' }, logLevel: 'INFO' }
const ALL_LINES: LogsQuestion = {
  ...{ scopes: [], nodes: [], level: undefined, text: undefined },
  ...{ limit: 1_000, after: undefined, follower: undefined },
}
const leaf = (node: number, fails: boolean): Plan => ({ node, waitMs: 1, fails, children: [] })

async function setUp(settings: SettingsInput = {}) {
  const rig = await startTracedFabric({ nodes: 2, settings: () => ({ ...DISK, ...settings }) })
  const { fabric } = rig
  const views = (index: number) =>
    (fabric.node(index) as unknown as RunningNode).debugManagement() as ManagementViews
  return {
    ...rig,
    problems: (index: number) => views(index).problems,
    lines: (index: number, question: Partial<LogsQuestion> = {}) =>
      fabric.settle(
        (views(index).logs as FabricLogViews).read({ ...ALL_LINES, ...question }, OPERATOR),
      ),
    async fail(tag: string, node = 1) {
      return (await fabric.settle(rig.call(node, leaf(node, true), tag)))?.traceId as string
    },
    async crashAndRestart(index: number) {
      await fabric.advance(500)
      await fabric.restart(index)
      await fabric.advance(20_000)
    },
  }
}

it('shows a failure from before a crash once, from any node, and names the unsaved moment', async () => {
  const { crashAndRestart, fail, list, trace } = await setUp()
  const id = await fail('early')
  await crashAndRestart(1)
  for (const asked of [0, 1]) {
    const { gaps, missing, traces } = await list(asked, { outcomes: ['failed'] })
    expect(traces).toMatchObject([{ trace_id: id, node: 'n1', name: 'f1' }])
    expect(gaps).toBeUndefined()
    expect(missing).toMatchObject([{ node: 'n1', what: 'traces', reason: 'unsaved' }])
    expect((await trace(asked, id)).spans[0]?.stack?.[0]).toContain('traced-fabric.ts')
    expect((await trace(asked, id, READER)).spans[0]).not.toHaveProperty('stack')
  }
})

it('lacks nothing after an orderly stop', async () => {
  const { fabric, fail, list } = await setUp({ storeEvidence: true })
  await fail('last')
  await fabric.stop(1)
  await fabric.start(1)
  await fabric.advance(20_000)
  expect(await list(0, { outcomes: ['failed'] })).toEqual({
    traces: [expect.objectContaining({ node: 'n1' })],
    omitted: 0,
  })
})

it('keeps the lines of the shutdown itself', async () => {
  const { fabric, lines } = await setUp()
  await fabric.stop(1)
  await fabric.start(1)
  await fabric.advance(20_000)
  expect((await lines(0, { nodes: ['n1'], text: 'no longer listening' })).lines).not.toEqual([])
})

it('keeps a job in the stored trace of its sender', async () => {
  const { client, crashAndRestart, fabric, trace } = await setUp({
    enableDefaultQueue: true,
  })
  await fabric.settle(client(0).declareQueue('mails', { maxRetries: 0 }))
  const host = fabric.node(0)
  host.consume('mails', () => Promise.reject(new Error('bounced')), { onError() {} })
  fabric.register(0, 'checkout', async () => {
    await host.submit('mails', 1)
    throw new Error('declined')
  })
  const id = await fabric.settle(
    client(0)
      .call('checkout')
      .catch((error) => error.traceId),
  )
  await fabric.advance(10_000)
  await crashAndRestart(0)
  expect((await trace(1, id as string)).spans.map(({ name }) => name)).toContain('handle mails')
})

it('stores nothing with storeEvidence: false', async () => {
  const { crashAndRestart, fail, list } = await setUp({ storeEvidence: false })
  await fail('lost')
  await crashAndRestart(1)
  expect(await list(0, {})).toMatchObject({ traces: [], gaps: [{ reason: 'restarted' }] })
})

it('keeps each log line once, but no DEBUG line, and gives a follower no old lines', async () => {
  const { crashAndRestart, fail, lines } = await setUp()
  await fail('any')
  const before = (await lines(0, { nodes: ['n1'] })).lines
  const until = before.at(-1)?.timestamp as number
  const wanted = before.filter(({ level }) => level !== 'DEBUG')
  expect(wanted.length).toBeGreaterThan(0)
  expect(wanted.length).toBeLessThan(before.length)
  await crashAndRestart(1)
  const earlier = async (question: Partial<LogsQuestion>) =>
    (await lines(0, { nodes: ['n1'], ...question })).lines.filter((one) => one.timestamp <= until)
  expect(await earlier({})).toEqual(wanted)
  expect(await earlier({ text: 'no line has this' })).toEqual([])
  expect(await earlier({ after: {} })).toEqual([])
})

it('forgets evidence within a week', async () => {
  const { crashAndRestart, fabric, fail, list } = await setUp()
  await fail('old')
  await crashAndRestart(1)
  const { clock } = fabric.env(1)
  const wall = clock.wall.bind(clock)
  Object.assign(clock, { wall: () => wall() + 7 * 86_400 })
  expect((await list(1, { nodes: ['n1'] })).traces).toEqual([])
})

it('says that evidence has expired, while newer evidence of that process is left', async () => {
  const { crashAndRestart, fabric, fail, list } = await setUp()
  const skipDays = (days: number) => {
    const { clock } = fabric.env(1)
    const wall = clock.wall.bind(clock)
    Object.assign(clock, { wall: () => wall() + days * 86_400 })
  }
  await fail('old')
  await fabric.advance(500)
  skipDays(5)
  const recent = await fail('recent')
  await crashAndRestart(1)
  skipDays(6.5)
  const { missing, traces } = await list(1, { nodes: ['n1'] })
  expect(traces).toMatchObject([{ trace_id: recent }])
  expect(missing).toContainEqual(expect.objectContaining({ node: 'n1', reason: 'dropped' }))
})

it('removes expired traces from the disk after storeEvidence was switched off', async () => {
  const settings: SettingsInput = {}
  const { crashAndRestart, fabric, fail, list } = await setUp(settings)
  await fail('old')
  Object.assign(settings, { storeEvidence: false })
  await crashAndRestart(1)
  const { clock } = fabric.env(1)
  const { wall } = clock
  Object.assign(clock, { wall: () => wall.call(clock) + 7 * 86_400 })
  await fabric.advance(600_000)
  // At the former time, a node would show whatever is still stored.
  Object.assign(clock, { wall })
  Object.assign(settings, { storeEvidence: true })
  await crashAndRestart(1)
  expect((await list(1, { nodes: ['n1'], outcomes: ['failed'] })).traces).toHaveLength(0)
})

it("keeps a problem's bad and good trace through a flood and a restart", async () => {
  const { client, crashAndRestart, fabric, problems, trace } = await setUp({
    logDebugScopes: [],
  })
  const call = (fails: boolean, tag: string) =>
    client(1)
      .call('f1', leaf(1, fails), tag)
      .catch(() => {})
  async function run(seconds: number, each: number, fails: boolean): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await fabric.settle(Promise.all(Array.from({ length: each }, () => call(fails, 'x'))))
      await fabric.advance(1_000)
    }
  }
  await run(10, 2, false)
  await run(40, 5, true)
  const problem = problems(0)
    .present()
    .find(({ traces }) => traces !== undefined)
  const { bad = '', good = '' } = problem?.traces ?? {}
  const outcomes = async () => [
    (await trace(0, bad)).work?.outcome,
    (await trace(0, good)).work?.outcome,
  ]
  expect(await outcomes()).toEqual(['failed', 'ok'])
  await run(10, 250, true)
  expect(problems(0).find(problem?.id ?? '')?.traces).toEqual({ bad, good })
  expect(await outcomes()).toEqual(['failed', 'ok'])
  await crashAndRestart(1)
  await crashAndRestart(0)
  expect(problems(0).find(problem?.id ?? '')?.traces).toEqual({ bad, good })
  expect(await outcomes()).toEqual(['failed', 'ok'])
})
