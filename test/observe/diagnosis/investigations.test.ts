/** What `mpreg investigate` finds about incidents on simulated nodes. */
import { Value } from 'typebox/value'
import { describe, expect, it } from 'vitest'
import type { WorkTable } from '../../../src/core/telemetry/index.ts'
import { type Investigation, investigation, type Problem } from '../../../src/core/wire/index.ts'
import { setAttribute } from '../../../src/index.ts'
import type { InvestigationQuestion } from '../../../src/observe/http-api/index.ts'
import { localTime } from '../../../src/tools/cli/output/table.ts'
import { investigationText } from '../../../src/tools/cli/work/investigation-text.ts'
import { setUp } from '../../jobs/workflows/sim-world.ts'

const MANAGED = { mgmtEnabled: true, monitoringToken: 'a-token-of-the-operators-of-this-test' }
const OPERATOR = { changes: true, payloads: true, profiles: true }
const READER = { changes: false, payloads: false, profiles: false }

async function application(nodes = 1) {
  const world = await setUp((index) => ({ name: `app-${index}`, ...MANAGED }), nodes, true)
  const { fabric, node, pause } = world
  return {
    ...world,
    request: (host: string, ms: number) => node.measure(host, () => pause(ms)),
    /** Starts some work at even intervals, without waiting for it. */
    async load(seconds: number, everyMs: number, start: () => Promise<unknown>) {
      const stop = fabric.env(0).timers.every(everyMs, () => void start().catch(() => {}))
      await fabric.advance(1000 * seconds)
      stop()
    },
    async investigate(question: InvestigationQuestion = {}, rights = OPERATOR) {
      const asked = node.debugManagement()?.investigations.investigate(question, rights)
      const found = (await fabric.settle(Promise.resolve(asked))) as Investigation
      expect([...Value.Errors(investigation, JSON.parse(JSON.stringify(found)))]).toEqual([])
      for (const { amount, terms } of found.chain)
        expect(terms.reduce((sum, term) => sum + term.amount.now, 0)).toBeCloseTo(amount.now)
      expect(investigationText(found, (command) => command)).not.toMatch(/undefined|NaN|Infinity/)
      return found
    },
  }
}

function pathOf({ chain }: Investigation): string[] {
  return chain.map(({ measure, work }) => `${measure} ${work.name} ${work.operation}`.trim())
}

function causesOf({ chain }: Investigation) {
  return chain.at(-1)?.terms.filter(({ is_cause }) => is_cause)
}

/** A checkout asks for a price, which asks the tax service, and then asks the cache. */
async function shop() {
  const app = await application()
  const { node, pause, request } = app
  const state = { taxMs: 20, cacheMs: 5, ownMs: 2, refusal: '' }
  node.register('price', async () => {
    await node.measure('tax.test', async () => {
      await pause(state.taxMs)
      if (state.refusal !== '') throw new TypeError(state.refusal)
    })
  })
  node.register('checkout', async () => {
    await request('cache.test', state.cacheMs)
    await node.call('price')
    await pause(state.ownMs)
  })
  const serve = (seconds: number) => app.load(seconds, 400, () => node.call('checkout'))
  await serve(120)
  return { ...app, state, serve }
}

describe('an investigation', () => {
  it('follows a slowdown from the work that users meet to a dependency two calls down', async () => {
    const { fabric, investigate, serve, state } = await shop()
    const onset = fabric.env(0).clock.wall()
    state.taxMs = 600
    await serve(80)
    const found = await investigate()
    expect(found.problem?.investigate_command).toBe(`mpreg investigate ${found.problem?.id}`)
    expect(pathOf(found)).toEqual(['time checkout', 'time price', 'time tax.test'])
    expect(found.verdict).toBe('explained')
    expect(found.chain[0]?.amount.now).toBeCloseTo(607, -2)
    expect(found.ruled_out).toContainEqual(
      expect.objectContaining({ work: expect.objectContaining({ name: 'cache.test' }) }),
    )
    expect((await investigate({ name: found.problem?.id })).chain).toEqual(found.chain)
    const named = await investigate({ name: 'checkout' })
    expect(pathOf(named)).toEqual(pathOf(found))
    expect(named).toMatchObject({ onset: found.onset, problem: { id: found.problem?.id } })
    expect(Math.abs((named.onset?.at ?? 0) - onset)).toBeLessThanOrEqual(10)
  })

  it('follows failures to the dependency that fails, and quotes its error', async () => {
    const { investigate, serve, state } = await shop()
    state.refusal = 'no such region'
    await serve(60)
    const found = await investigate({ name: 'checkout' })
    expect(pathOf(found)).toEqual(['failures checkout', 'failures price', 'failures tax.test'])
    expect(found.summary).toMatch(/of calls of 'checkout' fail, up from 0 %.*TypeError/)
  })

  it('gives a problem one start, whichever work is asked about, and says when it ended', async () => {
    const { investigate, load, node } = await application()
    let isBroken = false
    node.workflow('permit', (run) =>
      run.step('encode', () => (isBroken ? Promise.reject(new Error('out of cards')) : 1)),
    )
    const serve = (seconds: number) => load(seconds, 1_000, () => node.workflows.start('permit', 1))
    const textOf = (found: Investigation) => investigationText(found, (command) => command)
    await serve(127)
    isBroken = true
    await serve(70)
    const found = await investigate({ name: 'permit' })
    const { id, since } = found.problem as Problem
    expect(found.onset?.at).toBe(since)
    expect(textOf(found)).not.toContain('This problem ended')
    expect(textOf({ ...found, onset: { at: since + 600, source: 'found' } })).toContain(
      `The problem began at ${localTime(since)}, and this work changed at ${localTime(since + 600)}.`,
    )
    isBroken = false
    await serve(90)
    const past = await investigate({ name: id })
    expect(textOf(past).split('\n')[0]).toBe(
      `This problem ended at ${localTime(past.problem?.until ?? 0)}. While it lasted:`,
    )
  })

  it('says that healthy work has not changed, and refuses a name that it does not know', async () => {
    const { investigate, serve } = await shop()
    await serve(60)
    const found = await investigate({ name: 'checkout' })
    expect(found).toMatchObject({ verdict: 'unchanged', onset: null, change: null })
    expect(causesOf(found)).toEqual([])
    expect((await investigate()).summary).toBe('The fabric has no problem.')
    await expect(investigate({ name: 'chekout' })).rejects.toThrow("Did you mean 'checkout'?")
  })

  it('does not call work unchanged if it has too few measurements to tell', async () => {
    const { investigate, load, node, pause } = await application()
    let ms = 10
    node.register('rare', () => pause(ms))
    await load(130, 30_000, () => node.call('rare'))
    ms = 500
    await load(80, 30_000, () => node.call('rare'))
    expect((await investigate({ name: 'rare' })).verdict).toBe('unknown')
  })

  it('does not blame a dependency that has less than half of the added time', async () => {
    const { fabric, investigate, serve, state } = await shop()
    const since = fabric.env(0).clock.wall()
    Object.assign(state, { taxMs: 120, ownMs: 300 })
    await serve(60)
    const found = await investigate({ name: 'checkout', since }, READER)
    expect(found).toMatchObject({ verdict: 'unexplained', onset: { source: 'given' } })
    expect(pathOf(found)).toEqual(['time checkout'])
    expect(causesOf(found)).toEqual([])
    expect(found.not_measured.find(({ what }) => what === 'time')?.amount).toBeCloseTo(298, -1)
    expect(found.not_measured.map(({ what }) => what)).toContain('changes')
  })

  it('gives the attribute that separates the slow calls, with its value for a local reader', async () => {
    const { investigate, load, node, pause } = await application()
    let [calls, abroadMs] = [0, 60]
    node.register('quote', () => {
      const isAbroad = calls++ % 8 === 0
      setAttribute('destination', isAbroad ? 'abroad' : 'domestic')
      return pause(isAbroad ? abroadMs : 60)
    })
    await load(120, 200, () => node.call('quote'))
    abroadMs = 5_000
    await load(90, 200, () => node.call('quote'))
    const found = await investigate({}, { changes: true, payloads: false, profiles: true })
    expect(found).toMatchObject({ verdict: 'explained', summary: expect.stringMatching(/abroad/) })
    const withheld = await investigate({}, READER)
    expect(withheld.summary).toContain("'destination'")
    expect(JSON.stringify(withheld)).not.toContain('abroad')
  })

  it('follows calls that time out to the dependency that hangs, and names its problem', async () => {
    const { investigate, serve, state } = await shop()
    state.taxMs = 3_600_000
    await serve(100)
    const found = await investigate({ name: 'checkout' })
    expect(found.problem?.summary).toContain('tax.test')
    expect(found.chain.at(-1)?.work.name).toBe('tax.test')
    expect(found.chain[0]?.amount.now).toBeLessThanOrEqual(1)
    expect(JSON.stringify(found.ruled_out)).not.toMatch(/tax|price/)
  })

  it('does not rule out a dependency on whose answers the work may fail', async () => {
    const { investigate, load, node, request } = await application()
    let isRetired = false
    node.register('ask', async () => {
      await request('model.test', 20)
      if (isRetired) throw new Error('404 There is no such model')
    })
    await load(90, 500, () => node.call('ask'))
    isRetired = true
    await load(50, 500, () => node.call('ask'))
    const found = await investigate({ name: 'ask' })
    expect(pathOf(found)).toEqual(['failures ask'])
    expect(JSON.stringify(found.ruled_out)).not.toContain('model.test')
  })

  it('does not call work unchanged about which the node lists a problem', async () => {
    const { fabric, investigate, node, serve } = await shop()
    await serve(60)
    for (let time = 0; time < 3; time++)
      node.callWith({ versionConstraint: '>=9' }, 'price').catch(() => {})
    await serve(6)
    const found = await investigate({ name: 'price' })
    expect(found).toMatchObject({ verdict: 'finding', summary: fabric.problems(0)[0]?.summary })
    expect((await investigate({ name: 'cache.test' })).verdict).toBe('unchanged')
  })

  it('says after which step a run hangs', async () => {
    const { fabric, investigate, node, pause } = await application()
    const worker = node.workflow('export', async (run) => {
      await run.step('query', () => pause(10))
      await run.step('upload', () => pause(600_000))
    })
    await fabric.settle(worker.ready)
    await fabric.settle(node.workflows.start('export', null, { id: 'hanging' }))
    await fabric.advance(20_000)
    const { summary } = await investigate({ name: 'export', id: 'hanging' })
    expect(summary).toContain("The last step that has ended is 'query'.")
  })

  it('counts the steps of an agent that loops, for the workflow and for one run', async () => {
    const { fabric, investigate, load, node, request } = await application()
    let turns = 2
    const agent = async (
      run: Parameters<Parameters<typeof node.workflow>[1]>[0],
      length: number,
    ) => {
      for (let turn = 0; turn < length; turn++) {
        await run.step(`model-${turn}`, () => request('model.test', 800))
        await run.step(`search-${turn}`, () => request('search.test', 30))
      }
    }
    await fabric.settle(node.workflow('assistant', agent, { concurrency: 50 }).ready)
    const start = () => node.workflows.start('assistant', turns)
    await load(120, 2_000, start)
    turns = 10
    const run = await fabric.settle(start())
    await load(70, 2_000, start)
    const looping = [
      { label: 'step model-*', grew_by: 'count', count: { before: 2, now: 10 } },
    ].map((term) => ({
      ...term,
      count: { before: expect.closeTo(2, 0), now: expect.closeTo(10, -0.5) },
    }))
    for (const question of [{}, { name: 'assistant' }, { name: run.id }]) {
      const found = await investigate(question)
      expect(pathOf(found)).toEqual(['time assistant'])
      expect(causesOf(found)).toMatchObject(looping)
    }
  })

  it('names the holder of a pool for which other work waits', async () => {
    const { investigate, load, node, pause } = await application()
    // A simulated node has no driver, so the pool records what a driver's would.
    const table = node.debugWork() as unknown as WorkTable
    const meter = (operation: string, name: string) =>
      table.meter('dependency', 'db.test', { operation, caller: `call:${name}` })
    let [waitMs, holdMs] = [1, 5]
    const use = (name: string, ms: () => number) =>
      node.register(name, async () => {
        const [waited, held] = [waitMs, ms()]
        await pause(waited)
        meter('acquire', name).done(waited)
        await pause(held)
        meter('hold', name).done(held)
      })
    use('account', () => 5)
    use('summarise', () => holdMs)
    const both = () => Promise.all([node.call('account'), node.call('summarise')])
    await load(120, 500, both)
    ;[waitMs, holdMs] = [900, 3_000]
    await load(70, 500, both)
    const found = await investigate({ name: 'account' })
    expect(pathOf(found)).toEqual(['time account', 'time db.test acquire', 'held db.test hold'])
    expect(causesOf(found)).toMatchObject([{ is: 'holder', name: 'call:summarise' }])
  })

  it('follows a backlog to the dependency that has made its handler slow', async () => {
    const { fabric, investigate, load, node, request } = await application()
    let ms = 50
    await fabric.settle(node.declareQueue('mails'))
    node.consume('mails', () => request('smtp.test', ms), { concurrency: 1 })
    await load(120, 500, () => node.send('mails', 1))
    ms = 1_500
    await load(80, 500, () => node.send('mails', 1))
    const found = await investigate({ name: 'mails' })
    expect(pathOf(found)).toEqual(['open mails open', 'time mails handle', 'time smtp.test'])
  })

  it('follows sends that have stopped to the sender that fails', async () => {
    const { fabric, investigate, load, node } = await application()
    let isDenied = false
    await fabric.settle(node.declareQueue('receipts'))
    node.consume('receipts', () => {})
    node.register('order', async () => {
      if (isDenied) throw new Error('permission denied')
      await node.send('receipts', 1)
    })
    await load(120, 500, () => node.call('order'))
    isDenied = true
    await load(60, 500, () => node.call('order'))
    const found = await investigate({ name: 'receipts' })
    expect(pathOf(found)).toEqual(['rate receipts handle', 'rate receipts send', 'failures order'])
    expect(found.summary).toContain('permission denied')
  })

  it('names the deploy that a small slowdown has followed', async () => {
    const { investigate, load, node, pause } = await application()
    node.register('quote', () => pause(100), { version: '1.0.0' })
    await load(120, 400, () => node.call('quote'))
    node.register('quote', () => pause(170), { version: '1.1.0' })
    await load(60, 400, () => node.call('quote'))
    const found = await investigate({ name: 'quote' })
    expect(found).toMatchObject({ problem: null, change: { labels: { version: '1.1.0' } } })
  })

  it.each([
    ['a blocked event loop', 300, /wait for a busy event loop/, []],
    ['a wait that is not measured', 1, /not measured/, ['event_loop', 'processor']],
  ])('tells %s from the other uses of time', async (_, lateDelayMs, summary, ruledOut) => {
    const { investigate, load, node, pause } = await application()
    // A simulated node has no process, so the test records what its probe would.
    const table = node.debugWork() as unknown as WorkTable
    let [ms, delayMs] = [10, 1]
    table.addLevels(() => {
      table.meter('resource', 'event_loop', {}).done(delayMs)
      return [{ kind: 'resource', name: 'cpu', labels: {}, level: 2 }]
    })
    node.register('render', () => pause(ms))
    await load(120, 400, () => node.call('render'))
    ;[ms, delayMs] = [400, lateDelayMs]
    await load(60, 400, () => node.call('render'))
    const found = await investigate({ name: 'render' })
    expect(found.summary).toMatch(summary)
    expect(found.rest?.processor_ms_max.now).toBeCloseTo(8, 0)
    expect(found.rest?.unmeasured_ms_min).toBeCloseTo(392 - lateDelayMs, -1)
    expect(found.ruled_out.map(({ what }) => what)).toEqual(expect.arrayContaining(ruledOut))
  })

  it('says which run is in the way of another, and what that one waits for', async () => {
    const { fabric, investigate, node } = await application()
    const options = { queue: { maxOpenPerKey: 1 } }
    await fabric.settle(node.workflow('publish', (run) => run.waitFor('approval'), options).ready)
    for (const id of ['forgotten', 'next'])
      await fabric.settle(node.workflows.start('publish', null, { id, fairKey: 'acme' }))
    await fabric.advance(30_000)
    const { run, verdict } = await investigate({ name: 'publish', id: 'next' })
    expect(verdict).toBe('explained')
    expect(run?.waits_for).toEqual([expect.stringContaining('slot')])
    expect(run?.in_its_way).toMatchObject([{ id: 'forgotten', waits_for: ["signal 'approval'"] }])
  })

  it('finds the run that holds the slot for which the runs of a workflow pile up', async () => {
    const { fabric, investigate, load, node } = await application()
    const options = { queue: { maxOpenPerKey: 1 } }
    await fabric.settle(
      node.workflow(
        'publish',
        async (run, asks: boolean) => asks && run.waitFor('approval'),
        options,
      ).ready,
    )
    const start = () => node.workflows.start('publish', false, { fairKey: 'acme' })
    await load(90, 2_000, start)
    await fabric.settle(node.workflows.start('publish', true, { id: 'forgotten', fairKey: 'acme' }))
    await load(90, 2_000, start)
    const found = await investigate({ name: 'publish' })
    expect(causesOf(found)).toMatchObject([{ name: 'a slot of their key' }])
    expect((await investigate()).run?.in_its_way).toEqual(found.run?.in_its_way)
    expect(found.summary).toContain("In its way is 'forgotten', which waits for signal 'approval'.")
  })

  it('says why a run failed, and shows its stack only to operators', async () => {
    const { fabric, investigate, node } = await application()
    const pay = () => Promise.reject(new Error('card declined'))
    const steps = { retries: 0 }
    await fabric.settle(node.workflow('order', (run) => run.step('pay', pay), { steps }).ready)
    await fabric.settle(node.workflows.start('order', null, { id: 'one' }))
    await fabric.advance(30_000)
    const question = { kind: 'run', name: 'order', id: 'one' } as const
    const { run } = await investigate(question)
    expect(run).toMatchObject({ failed_step: 'pay', stack_trace: expect.stringContaining('at ') })
    expect(run?.summary).toContain('card declined')
    expect((await investigate(question, READER)).run?.stack_trace).toBeNull()
  })

  it("has a rule's finding and evidence for a lost node", async () => {
    const { fabric, investigate } = await application(3)
    await fabric.advance(20_000)
    await fabric.crash(2)
    await fabric.until(() => fabric.problems(0).length > 0, 120_000)
    const found = await investigate()
    expect(found).toMatchObject({
      verdict: 'finding',
      chain: [],
      problem: { code: 'peer_vanished' },
    })
    expect(found.summary).toBe(found.problem?.summary)
    expect(found.commands).toEqual([found.problem?.command])
  })
})
