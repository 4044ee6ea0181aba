import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { StateStorage } from '../../../core/storage/index.ts'
import { WorkTable } from '../../../core/telemetry/index.ts'
import { type NodeRow, type Problem, RELEASE_CHECK_DEFAULTS } from '../../../core/wire/index.ts'
import type { Investigator } from '../../../observe/diagnosis/index.ts'
import { ASKED_AT_ONCE_MAX, type Asking } from '../../host/index.ts'
import { withEarlierCalls } from '../history/earlier-calls.ts'
import { OwnWork, type WorkAnswers } from '../work/own-work.ts'
import { type InvestigationDeps, investigationViews } from './fabric-investigations.ts'
import { checkRelease } from './fabric-releases.ts'
import { FabricWork } from './fabric-work.ts'

const QUOTE = { kind: 'call', name: 'quote' } as const

/** Nodes with real tables and histories in virtual time. Their questions travel as JSON. */
function fabric() {
  const env = createVirtualEnv({ seed: 1 })
  const problems: Problem[] = []
  const nodes = new Map<string, { cluster: string; history: OwnWork }>()

  async function start(
    name: string,
    { cluster = 'shop', disk = undefined as Disk | undefined } = {},
  ) {
    const table = new WorkTable(env, () => name)
    const history = new OwnWork(env, table, cluster)
    await history.start(disk && { isDurable: true, keys: keysOn(disk) })
    nodes.set(name, { cluster, history })
    const viaJson = (value: unknown) => JSON.parse(JSON.stringify(value ?? null))
    const ask = async (id: string, what: keyof WorkAnswers, question: unknown) =>
      viaJson(await nodes.get(id)?.history.answers[what](viaJson(question) as never, cluster))
    const askAll = (ids: string[], what: keyof WorkAnswers, question: unknown) =>
      Promise.all(
        ids
          .slice(0, ASKED_AT_ONCE_MAX)
          .map(async (id) => ({ nodeId: id, answer: await ask(id, what, question) })),
      )
    const work = new FabricWork({
      clock: env.clock,
      details: { name, clusterId: cluster },
      history,
      asking: { ask, askAll } as unknown as Asking<WorkAnswers>,
      problems: { present: () => problems, past: () => [] },
      others: () =>
        [...nodes]
          .filter(([id]) => id !== name)
          .map(([id, other]) => ({ node_id: id, name: id, cluster_id: other.cluster }) as NodeRow),
    })
    return {
      table,
      work,
      history,
      /** Runs ten calls a second. */
      async serve(seconds: number, version: string, ms: number) {
        const meter = table.meter('call', 'quote', { version, caller: 'call:checkout' })
        for (let second = 0; second < seconds; second += 10) {
          for (let call = 0; call < 100; call++) meter.done(ms)
          await env.advance(10_000)
        }
      },
      async stop() {
        await work.handOver()
        history.stop()
        nodes.delete(name)
      },
    }
  }
  const last = (seconds: number) => ({ since: env.clock.wall() - seconds, until: env.clock.wall() })
  return { env, start, last, problems }
}

type Disk = Map<string, { key: string; value: string }[]>

function keysOn(disk: Disk): StateStorage['keys'] {
  const list = async (namespace: string) => disk.get(namespace) ?? []
  const page = async (namespace: string, after: string, max: number) =>
    (await list(namespace)).filter(({ key }) => key > after).slice(0, max)
  async function put(namespace: string, key: string, value: string) {
    const others = (disk.get(namespace) ?? []).filter((entry) => entry.key !== key)
    disk.set(
      namespace,
      [...others, { key, value }].sort((a, b) => (a.key < b.key ? -1 : 1)),
    )
  }
  return { list, page, put } as unknown as StateStorage['keys']
}

describe('levels', () => {
  const HEAP = { kind: 'resource', name: 'heap' } as const
  const heap = (level: number) => ({ ...HEAP, labels: {}, level, limit: 1_000 })
  const open = { ...QUOTE, labels: { operation: 'open' }, level: 4, oldestMs: 9_000 }

  it('are neither stored nor handed over by an idle node, unless work is held up', async () => {
    const { env, start } = fabric()
    const disk: Disk = new Map()
    const nodes = [await start('a', { disk }), await start('b')]
    for (const { table } of nodes)
      table.addLevels(() => [heap(100), { ...open, labels: { ...open.labels, reason: 'a timer' } }])
    await env.advance(180_000)
    expect(disk.size).toBe(0)
    expect(nodes[1]?.history.handover()).toBeUndefined()
    nodes[0]?.table.addLevels(() => [open])
    await env.advance(180_000)
    expect(disk.size).toBe(1)
  })

  it('show the average process and the sum of open work, whatever the length of a step', async () => {
    const { env, last, start } = fabric()
    const [a, b] = [await start('a'), await start('b')]
    a.table.addLevels(() => [heap(100), open])
    b.table.addLevels(() => [heap(300), open])
    await env.advance(7_225_000)
    for (const seconds of [60, 7_000]) {
      const valuesOf = async (subject: typeof HEAP | typeof QUOTE) => {
        const { operations } = await a.work.series({ ...subject, all: true }, last(seconds))
        const { level, limit, oldest_ms } = operations[0]?.all.values ?? {}
        return [level, limit, oldest_ms].map((values) => [...new Set(values)])
      }
      expect(await valuesOf(HEAP)).toEqual([[200], [1_000], []])
      expect(await valuesOf(QUOTE)).toEqual([[8], [], [9_000]])
    }
  })

  it('are listed only on request', async () => {
    const { last, start } = fabric()
    const { serve, table, work } = await start('a')
    table.addLevels(() => [heap(100), open])
    await serve(60, '1.0.0', 8)
    expect((await work.summaries({}, last(60))).work).toMatchObject([{ ...QUOTE, operation: '' }])
    expect((await work.summaries({ all: true }, last(60))).work).toHaveLength(3)
  })
})

describe('the work of a fabric', () => {
  it('tells apart work of the same name in two clusters', async () => {
    const { last, start } = fabric()
    const [here, there] = [await start('a'), await start('b', { cluster: 'far' })]
    await here.serve(10, '1.0.0', 8)
    await there.serve(30, '1.0.0', 8)
    const countIn = async (cluster: string) =>
      (await here.work.summaries({ cluster }, last(60))).work[0]?.count
    expect(await Promise.all(['shop', 'far', 'none'].map(countIn))).toEqual([100, 200, undefined])
  })

  it('compares two versions after a deploy has replaced every node', async () => {
    const { env, last, start } = fabric()
    const [web, old] = [await start('web'), await start('api-1')]
    await old.serve(600, '1.0.0', 8)
    await old.stop()
    const fresh = await start('api-2')
    await web.stop()
    const deployedAt = env.clock.wall()
    fresh.table.changed({ kind: 'version', summary: 'quote 1.1.0 started', labels: {} })
    await fresh.serve(120, '1.1.0', 450)
    await env.advance(2_000)

    const [series] = (await fresh.work.series(QUOTE, last(3_600), 'version')).operations
    const parts = series?.parts.map(({ label, numbers }) => [label, numbers.count])
    expect(parts).toEqual([
      ['1.0.0', 6_000],
      ['1.1.0', 1_200],
    ])
    // A step stays a step: the first interval of the new version has its full latency.
    expect(series?.all.values.p95_ms.filter((ms) => (ms ?? 0) > 400)).toHaveLength(12)
    expect(series?.usual?.ranges.p95_ms?.high).toBeLessThan(11)
    expect(series?.usual?.ranges.per_second).toEqual({ low: 10, high: 10 })

    const moment = await fresh.work.moment({ since: deployedAt, until: deployedAt + 120 }, true)
    expect(moment.moves).toMatchObject([{ name: 'quote', measure: 'p95_ms' }])
    expect(moment.changes).toMatchObject([{ summary: 'quote 1.1.0 started' }])
    const { edges } = await fresh.work.graph(last(3_600))
    expect(edges).toMatchObject([{ from: 'call:checkout', to: 'call:quote', count: 7_200 }])
  })

  it('counts a pooled query once in the graph, and shows the answers of all nodes', async () => {
    const { env, last, start } = fabric()
    const nodes = [await start('api-1'), await start('api-2')]
    for (const { table } of nodes) {
      const meter = (operation?: string) =>
        table.meter('dependency', 'db:5432', { caller: 'call:quote', operation })
      for (const operation of ['acquire', undefined, 'hold']) meter(operation).done(5)
      meter().answered('no row')
      meter('acquire').failed('timeout', 5)
    }
    await env.advance(22_000)
    expect((await nodes[0]?.work.graph(last(60), { all: true }))?.edges).toMatchObject([
      { count: 4, failures: 2, answers: [{ kind: 'no row', count: 2 }] },
    ])
  })

  it('is read from every node for the check of a release, however many there are', async () => {
    const { env, start } = fabric()
    const nodes = await Promise.all(Array.from({ length: 120 }, (_, at) => start(`api-${at}`)))
    const labels = { release: 'r2' }
    for (const { table } of nodes) table.changed({ kind: 'release', summary: 'started', labels })
    for (let interval = 0; interval < 10; interval++) {
      for (const { table } of nodes) table.meter('call', 'quote', labels).done(8)
      await env.advance(10_000)
    }
    await env.advance(2_000)
    const deps = {
      now: env.clock.wall,
      work: nodes[0]?.work as FabricWork,
      problems: { present: () => [] },
      nodes: () => nodes.map((_, at) => ({ name: `api-${at}`, ...labels }) as NodeRow),
    }
    const question = { ...labels, ...RELEASE_CHECK_DEFAULTS }
    const check = await checkRelease(deps, question, {} as Investigator)
    expect(check).toMatchObject({ state: 'good', answered: 120, operations: 1_200 })
  })

  /** Runs each release on a node named `api`, and checks the last one while it still runs. */
  async function checkOfLast(
    runs: readonly (readonly [release: string, seconds: number])[],
    { disk = undefined as Disk | undefined, isKilled = false } = {},
  ) {
    const { env, start } = fabric()
    const web = await start('web')
    for (const [index, [release, seconds]] of runs.entries()) {
      const { history, stop, table } = await start('api', { disk })
      table.changed({ kind: 'release', summary: `api started ${release}`, labels: { release } })
      const meter = table.meter('call', 'quote', { release })
      for (let second = 0; second < seconds; second++) {
        if (release.startsWith('bad')) meter.failed('broken', 8)
        else meter.done(8)
        await env.advance(1_000)
      }
      if (isKilled) history.stop()
      else if (index < runs.length - 1) await stop()
    }
    const [release] = runs.at(-1) as (typeof runs)[0]
    const deps = {
      ...{ now: env.clock.wall, work: web.work, hasLeft: () => false },
      problems: { present: () => [], refresh() {} },
      nodes: () => [{ name: 'api', release }],
    } as unknown as InvestigationDeps
    const rights = { changes: true, payloads: false, profiles: false }
    const check = await investigationViews(deps).checkRelease(
      { release, ...RELEASE_CHECK_DEFAULTS },
      rights,
    )
    return {
      ...check,
      changes: (await web.work.changes({ since: 0, until: env.clock.wall() }, true)).changes,
    }
  }

  it('leaves a release that was rolled back out of the investigation of the next one', async () => {
    const runs = [
      ['r1', 120],
      ['bad1', 20],
      ['r1', 15],
      ['bad2', 65],
    ] as const
    const { investigation, summary } = await checkOfLast(runs)
    for (const text of [summary, investigation?.summary])
      expect(text).toMatch(/100 % .* up from 0 %.*api started bad2/)
  })

  it.each([undefined, new Map()])(
    'tells the clean stops of a release from crashes',
    async (disk) => {
      const check = await checkOfLast(Array(6).fill(['r1', 20]), { disk })
      expect(check).toMatchObject({ faults: [], starts: { length: 6 } })
      expect(check.changes).toHaveLength(6)
    },
  )

  it('calls a release bad whose node is killed again and again', async () => {
    const check = await checkOfLast(Array(4).fill(['r1', 20]), { disk: new Map(), isKilled: true })
    expect(check.faults).toMatchObject([{ code: 'node_restarting' }])
  })

  it('survives a restart with storage, once, and without its damaged entries', async () => {
    const { env, last, start } = fabric()
    const disk: Disk = new Map()
    const [web, before] = [await start('web'), await start('api', { disk })]
    before.table.changed({ kind: 'start', summary: 'api started', labels: {} })
    await before.serve(150, '1.0.0', 8)
    await before.stop()
    disk.get('work_history')?.push({ key: '99', value: '{"packed":"damaged"}' })
    await env.advance(2 * 86_400_000)
    await start('api', { disk })
    await env.advance(12_000)
    const range = last(3 * 86_400)
    expect((await web.work.summaries(QUOTE, range)).work).toMatchObject([{ count: 1_500 }])
    expect((await web.work.changes(range, true)).changes).toHaveLength(1)
  })

  it('keeps the calls of the interval in which a node stops', async () => {
    const { env, last, start } = fabric()
    const [web, api] = [await start('web'), await start('api')]
    await api.serve(10, '1.0.0', 8)
    api.table.meter('call', 'quote').done(8)
    await api.stop()
    await env.advance(12_000)
    expect((await web.work.summaries(QUOTE, last(60))).work).toMatchObject([{ count: 101 }])
  })

  it('does not take the time of a problem for usual, however long it lasts', async () => {
    const { env, last, problems, start } = fabric()
    const api = await start('api')
    await api.serve(60, '1.0.0', 8)
    const subjects = [{ kind: 'function', id: 'quote', text: 'quote' }]
    const slow = {
      severity: 'warning',
      since: env.clock.wall(),
      until: null,
      subjects,
      consequences: [],
    }
    problems.push(slow as unknown as Problem)
    await api.serve(600, '1.1.0', 450)
    const [series] = (await api.work.series(QUOTE, last(3_600))).operations
    expect(series?.usual?.ranges.p95_ms?.high).toBeLessThan(11)
  })

  it('says that work has stopped, and that steady work has not moved', async () => {
    const { env, last, start } = fabric()
    const api = await start('api')
    await api.serve(600, '1.0.0', 8)
    expect((await api.work.moment(last(120), true)).moves).toEqual([])
    await env.advance(200_000)
    expect((await api.work.moment(last(120), true)).moves).toMatchObject([
      { measure: 'per_second', during: 0 },
    ])
  })

  it('shows what operators did only within the cluster, and only to those who may read it', async () => {
    const { last, start } = fabric()
    const [api, web] = [await start('api'), await start('web')]
    const foreign = await start('far', { cluster: 'partner' })
    api.table.changed({ kind: 'action', summary: 'anna paused orders', labels: {} })
    api.table.changed({ kind: 'release', summary: 'r7 started', labels: {} })
    const kinds = async ({ work }: typeof api, withPrivate: boolean) =>
      (await work.changes(last(60), withPrivate)).changes.map(({ kind }) => kind).sort()
    expect(await kinds(web, true)).toEqual(['action', 'release'])
    expect(await kinds(web, false)).toEqual(['release'])
    expect(await kinds(foreign, true)).toEqual(['release'])
  })
})

describe('the history of measurements', () => {
  it("fills the overview's charts for the time before the node restarted", async () => {
    const { env, start } = fabric()
    const disk: Disk = new Map()
    const before = await start('api-1', { disk })
    await before.serve(600, '1.0.0', 8)
    await before.stop()
    const { work } = await start('api-1', { disk })
    const restartedAt = env.clock.wall()
    await env.advance(60_000)
    const sampled = {
      scope: 'fabric',
      known_since: restartedAt,
      step_seconds: 60,
      times: [-900, -300, -120, 60].map((seconds) => restartedAt + seconds),
      series: { calls_per_second: [null, null, null, 3], messages_waiting: [null, null, null, 7] },
    }
    const chart = await withEarlierCalls(sampled, env.clock.wall(), (range) => work.calls(range))
    expect(chart.series).toEqual({ ...sampled.series, calls_per_second: [null, 10, 10, 3] })
    expect(chart.known_since).toBeLessThan(restartedAt - 500)
  })

  it("lists a function's callers of the last hour, with their failed and refused calls", async () => {
    const { env, start } = fabric()
    const { history, table } = await start('api-1')
    const shop = { program: 'shop' }
    table.meter('call', 'quote', shop).done(1)
    await env.advance(600_000)
    table.meter('call', 'quote', shop).failed('down')
    table.meter('call', 'quote', { ...shop, operation: 'request' }).lost('refused')
    table.meter('call', 'quote', { ...shop, operation: 'request' }).lost('abandoned')
    table.meter('call', 'quote.all', { program: 'report' }).done(1)
    await env.advance(10_000)
    expect(history.callersOf('quote')).toMatchObject([{ caller: 'shop', calls: 3, failed: 2 }])
    await env.advance(3_600_000)
    expect(history.callersOf('quote')).toEqual([])
  })
})
