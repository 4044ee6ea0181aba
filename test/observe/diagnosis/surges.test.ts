/** Where the surges of simulated nodes come from, and which of them feed themselves. */

import { describe, expect, it } from 'vitest'
import { closeScope, outsideScopes, runInScope, WorkSite } from '../../../src/core/base/index.ts'
import type { WorkTable } from '../../../src/core/telemetry/index.ts'
import { setUp } from '../../jobs/workflows/sim-world.ts'
import { sampleOf } from '../../support/sampled.ts'

type Work = (input: number) => Promise<unknown>
const RIGHTS = { changes: true, payloads: true, profiles: true }

async function application(nodes = 1) {
  const world = await setUp((index) => ({ name: `app-${index}` }), nodes, true)
  const { fabric, node } = world
  return {
    ...world,
    load: (everyMs: number, work: Work) =>
      fabric.env(0).timers.every(everyMs, () => void outsideScopes(() => work(0))),
    async problemsAfter(seconds: number) {
      await fabric.advance(1000 * seconds)
      return fabric.problems(0)
    },
    /** Serves some work, and returns the function that asks for it. */
    async serve(kind: string, name: string, work: Work): Promise<Work> {
      if (kind === 'function') {
        node.register(name, work)
        return (input) => node.call(name, input)
      }
      if (kind === 'topic') {
        node.subscribe<number>(name, async ({ payload }) => void (await work(payload)))
        return async (input) => node.publish(name, input)
      }
      if (kind === 'queue') {
        await fabric.settle(node.declareQueue(name))
        node.consume(name, ({ payload }) => work(payload as number), { concurrency: 100 })
        return (input) => node.send(name, input)
      }
      const step = async (input: number) => void (await work(input))
      await fabric.settle(
        node.workflow(name, (run, input: number) => run.step('pass', () => step(input))).ready,
      )
      return async (input) => void (await node.workflows.start(name, input))
    },
  }
}

describe('a webhook whose runs call a provider under a limit', () => {
  async function crm(nodes: number) {
    const app = await application(nodes)
    const { fabric, node, pause } = app
    const state = { echoes: false, ignoresEcho: false }
    const [env, table] = [fabric.env(0), node.debugWork() as WorkTable]
    const site = new WorkSite('route:POST /hooks/crm')
    const hook = async (isEcho: number) => {
      const now = () => env.clock.monotonic()
      const scope = { site, nested: undefined, isFollowed: false, startedMs: now(), now }
      if (!(isEcho && state.ignoresEcho))
        await runInScope(scope, site, () => node.workflows.start('sync-contact', null))
      closeScope(scope)
      table.meter('route', 'POST /hooks/crm').done(2)
    }
    const update = () =>
      node.measure('crm.test', async () => {
        await pause(50)
        if (state.echoes) env.timers.after(200, () => void outsideScopes(() => hook(1)))
      })
    const limit = { name: 'crm', perSecond: 3 }
    await fabric.settle(
      node.workflow('sync-contact', (run) => run.step('push', update, { limit })).ready,
    )
    app.load(1_300, hook)
    return { ...app, hook, state }
  }

  it.each([
    ['the provider begins to call back', 1, false],
    ['the route no longer ignores its echo', 1, true],
  ])('is called a probable circle if %s', async (_, nodes, hadEcho) => {
    const { fabric, node, problemsAfter, state } = await crm(nodes)
    Object.assign(state, { echoes: hadEcho, ignoresEcho: hadEcho })
    expect(await problemsAfter(70)).toEqual([])
    Object.assign(state, { echoes: true, ignoresEcho: false })
    const problems = await problemsAfter(80)
    const summary = expect.stringContaining(
      "probably feeds itself in a circle: route 'POST /hooks/crm' starts workflow 'sync-contact', which calls crm.test,",
    )
    const remedy = expect.stringContaining('ignore the events')
    expect(problems).toMatchObject([{ severity: 'warning', summary, remedy }])
    for (const question of [{}, { name: 'sync-contact' }]) {
      const asked = node.debugManagement()?.investigations.investigate(question, RIGHTS)
      expect(await fabric.settle(Promise.resolve(asked))).toMatchObject({ summary })
    }
    if (!hadEcho) return
    state.ignoresEcho = true
    expect(await problemsAfter(150)).toEqual([])
  })

  it.each([
    [1.3, 'info'],
    [4, 'warning'],
  ])('is no circle if its clients send %d more in a second, and is %s', async (more, severity) => {
    const { hook, load, problemsAfter } = await crm(1)
    await problemsAfter(70)
    load(1000 / more, hook)
    const problems = await problemsAfter(80)
    expect(problems).toContainEqual(
      expect.objectContaining({ severity, subject: 'POST /hooks/crm' }),
    )
    expect(JSON.stringify(problems)).not.toContain('circle')
  })
})

describe.each(
  sampleOf([
    [['queue'], 1],
    [['workflow', 'queue', 'function', 'topic'], 2],
  ]),
)('work that passes through %j on %i nodes', (kinds, nodes) => {
  /** The last member hands its work back to the first, until it has made `rounds` rounds. */
  async function ring(rounds: number) {
    const app = await application(nodes)
    const state = { rounds }
    const members: Work[] = []
    for (const [at, kind] of kinds.entries()) {
      const pass = async (round: number) => {
        if (at === 0) await app.pause(4_000)
        if (at + 1 < kinds.length) await members[at + 1]?.(round)
        else if (round + 1 < state.rounds) await members[0]?.(round + 1)
      }
      members.push(await app.serve(kind, `member.${'abcd'[at]}`, pass))
    }
    const enter = await app.serve('function', 'enter', members[0] as Work)
    app.load(2_000, enter)
    expect(await app.problemsAfter(120)).toEqual([])
    return { ...app, enter, state }
  }

  it('is one problem that names each member, once it goes round for ever', async () => {
    const { problemsAfter, state } = await ring(1)
    state.rounds = Number.POSITIVE_INFINITY
    const problems = await problemsAfter(100)
    const summary = expect.stringMatching(/^This work feeds itself in a circle/)
    expect(problems).toMatchObject([{ severity: 'warning', summary }])
    const names = kinds.map((kind, at) => `${kind} 'member.${'abcd'[at]}'`)
    for (const name of names) expect(problems[0]?.summary).toContain(name)
    expect(problems[0]?.remedy).toContain(`Break the circle where ${names.at(-1)}`)
  })

  it('is traced to a new sender upstream, although it has always made three rounds', async () => {
    const { enter, load, problemsAfter, serve } = await ring(3)
    const each = await serve('function', 'import.row', enter)
    load(700, await serve('function', 'import', each))
    const problems = await problemsAfter(80)
    expect(problems[0]?.summary).toMatch(/comes from .*'import', which calls function 'import.row'/)
    expect(JSON.stringify(problems)).not.toContain('circle')
  })
})

it.each(['queue', 'workflow'])(
  'does not call a %s that pages through data a circle',
  async (kind) => {
    const { load, node, pause, problemsAfter, serve } = await application()
    const page: Work = await serve(kind, 'export', async (left) => {
      await pause(300)
      if (left > 0) await page(left - 1)
    })
    load(2_000, page)
    await problemsAfter(120)
    node.register('backfill', () => page(10_000))
    void node.call('backfill')
    const summary = expect.stringContaining('Each round starts the next')
    const problems = await problemsAfter(90)
    expect(problems).toMatchObject([{ severity: 'info', summary }])
    expect(JSON.stringify(problems)).not.toContain('circle')
  },
)
