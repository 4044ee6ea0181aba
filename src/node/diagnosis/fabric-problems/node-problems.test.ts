import { describe, expect, it } from 'vitest'
import {
  brief,
  createFabric,
  finding,
  gone,
  stuck,
} from '../../../../test/support/problem-fabric.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { asSuspicion, type Finding, faults, type Suspicion } from '../../../core/telemetry/index.ts'
import { createMemoryData, openMemoryStorage } from '../../../jobs/storage/index.ts'
import { problemsFunction, readProblemsAnswer } from './problem-exchange.ts'

describe('the problems known to a node', () => {
  it('include those seen by any node, grouped under their cause even if another node saw it', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { failed, found, join } = createFabric(env, 'a', 'b', 'c')
    const { problems } = join('a')
    await problems.start(undefined)
    found.set('b', [stuck('c')])
    await env.advance(6_000)
    expect(brief(problems.present())).toEqual(['queue_unattended'])
    failed.add('c')
    found.set('a', [gone('c')])
    await env.advance(6_000)
    expect(brief(problems.present())).toEqual(['peer_vanished > queue_unattended'])
    expect(problems.health()).toMatchObject({
      status: 'critical',
      critical: 1,
      warnings: 0,
      nodes: 1,
      nodes_healthy: 1,
    })
    found.set('a', [])
    found.set('b', [])
    await env.advance(11_000)
    expect(problems.present()).toEqual([])
    await problems.stop()
    expect(env.pendingTimers).toBe(0)
  })

  it('do not flicker while the judges report one interval at different moments', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { found, join } = createFabric(env, 'a', 'b')
    const [a, b] = [join('a').problems, join('b').problems]
    for (const problems of [a, b]) await problems.start(undefined)
    await env.advance(6_000)
    const listed: string[] = []
    a.observeProblems((problem) => listed.push(...brief([problem])))
    found.set('a', [stuck('c')])
    a.examineWithOthers()
    await env.advance(300)
    found.set('b', [finding('cause', 'c', { causes: [faults.nodeUnavailable('c')] })])
    b.examineWithOthers()
    await env.advance(400)
    expect(listed).toEqual(['cause > queue_unattended'])
    for (const problems of [a, b]) await problems.stop()
  })

  it('show current ages, even if another node reported them a while ago', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { found, join } = createFabric(env, 'a', 'b', 'c')
    const { problems } = join('a')
    await problems.start(undefined)
    found.set('b', [{ ...stuck('c'), evidence: ['b: refused once, 3 s ago'] }])
    await env.advance(6_000)
    const [before] = problems.present()
    await env.advance(60_000)
    const [after] = problems.present()
    expect(before?.evidence).toEqual(['b: refused once, 3 s ago'])
    expect(after?.evidence).toEqual(['b: refused once, 63 s ago'])
    await problems.stop()
  })

  it('own the alerts that they cause, but only while the cause lasts', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { found, join } = createFabric(env, 'a')
    const { problems } = join('a')
    await problems.start(undefined)
    const rate = finding('alert_active', 'errors', {
      ...{ alerts: ['errors'], effects: [faults.nodeUnavailable('c')], seenAt: [env.clock.wall()] },
    })
    found.set('a', [gone('c'), rate])
    await env.advance(6_000)
    expect(problems.problemOf('errors')).toBe(problems.present()[0]?.id)
    found.set('a', [rate])
    await env.advance(1_000)
    expect(problems.problemOf('errors')).toBeNull()
    await problems.stop()
  })

  it('end as soon as they are fixed', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { changed, found, join } = createFabric(env, 'a')
    const { problems } = join('a')
    await problems.start(undefined)
    found.set('a', [finding('queue_dead_letters', 'orders')])
    await env.advance(5_000)
    expect(brief(problems.present())).toEqual(['queue_dead_letters'])
    found.set('a', [])
    for (const observer of changed) observer()
    await env.advance(200)
    expect(problems.present()).toEqual([])
    await problems.stop()
    expect(changed.size).toBe(0)
  })

  it('are brought up to date on request', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { found, join } = createFabric(env, 'a')
    const { problems } = join('a')
    await problems.start(undefined)
    await env.advance(6_000)
    found.set('a', [stuck('c')])
    await env.advance(1_000)
    expect(problems.present()).toEqual([])
    problems.refresh()
    expect(brief(problems.present())).toEqual(['queue_unattended'])
    await problems.stop()
  })

  it('are incomplete until all nodes have reported their findings', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { failed, join } = createFabric(env, 'a', 'b', 'c')
    const { problems } = join('a')
    await problems.start(undefined)
    expect(problems.health()).toMatchObject({ status: 'healthy', nodes_pending: 3 })
    await env.advance(6_000)
    expect(problems.health()).toMatchObject({ status: 'healthy', nodes_pending: 0 })
    await problems.stop()

    failed.add('c')
    const later = join('b').problems
    await later.start(undefined)
    expect(later.health().nodes_pending).toBe(2)
    await later.stop()
  })

  it('include what a node reported about itself shortly before it stopped', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { failed, found, join } = createFabric(env, 'a', 'b')
    const { problems } = join('a')
    await problems.start(undefined)
    found.set('b', [finding('memory_short', 'b', { evidence: ['b: 990 of 1000 MB'] })])
    await env.advance(11_000)
    failed.add('b')
    const endedAt = env.clock.wall() + 3
    const summary = 'Node b is gone.'
    found.set('a', [{ ...gone('b'), summary, since: endedAt }])
    await env.advance(6_000)
    const [problem] = problems.present()
    expect(problem?.summary).toBe('Node b is gone. 4 s before, it had nearly used up its memory.')
    expect(problem?.evidence).toContain('before it went down, b: 990 of 1000 MB')
    found.set('a', [{ ...gone('b'), summary, since: endedAt + 100 }])
    await env.advance(6_000)
    expect(problems.present()).toMatchObject([{ summary }])
    await problems.stop()
  })

  it('exclude outdated reports that a live node has vanished', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const { found, join } = createFabric(env, 'a', 'b', 'c')
    const { problems } = join('a')
    await problems.start(undefined)
    const since = env.clock.wall()
    found.set(
      'b',
      [gone('a'), gone('c')].map((one) => ({ ...one, since })),
    )
    await env.advance(11_000)
    expect(problems.present()).toEqual([])
    await problems.stop()
  })

  it('are acknowledged on all nodes, whichever node receives the acknowledgement', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const ids = ['a', 'b', 'c']
    const { found, joinSharing: start } = createFabric(env, ...ids)
    const nodes = ids.map(start)
    for (const { problems } of nodes) await problems.start(undefined)
    found.set('b', [finding('clock_skewed', 'b', { alerts: ['clock of b'] })])
    await env.advance(11_000)
    const [a, b, c] = nodes as [(typeof nodes)[0], (typeof nodes)[0], (typeof nodes)[0]]
    expect(c.problems.present()).toMatchObject([{ code: 'clock_skewed', acknowledged: null }])
    a.acknowledge(a.problems.present()[0]?.id ?? '', { actor: 'ada', address: '10.0.0.1' })
    await env.advance(11_000)
    expect(b.acknowledged).toEqual(['clock of b'])
    for (const { problems } of nodes)
      expect(problems.present()).toMatchObject([{ acknowledged: { by: 'ada, from 10.0.0.1' } }])

    // Neither a nor c sees the problem itself.
    c.withdraw(c.problems.present()[0]?.id ?? '')
    await env.advance(11_000)
    expect(b.withdrawn).toEqual(['clock of b'])
    for (const { problems } of nodes)
      expect(problems.present()).toMatchObject([{ acknowledged: null }])
    a.acknowledge(a.problems.present()[0]?.id ?? '', { actor: 'ada', address: '10.0.0.1' })
    await env.advance(11_000)
    expect(b.problems.present()).toMatchObject([{ acknowledged: { by: 'ada, from 10.0.0.1' } }])

    // If an acknowledgement has an expiry, every node treats the problem as new again once it
    // passes.
    c.acknowledge(c.problems.present()[0]?.id ?? '', {
      ...{ actor: 'bob', address: '10.0.0.2', note: 'until noon' },
      until: env.clock.wall() + 60,
    })
    await env.advance(11_000)
    for (const { problems } of nodes)
      expect(problems.present()).toMatchObject([
        { acknowledged: { by: 'bob, from 10.0.0.2', note: 'until noon' } },
      ])
    await env.advance(60_000)
    for (const { problems } of nodes)
      expect(problems.present()).toMatchObject([{ acknowledged: null }])
    expect(b.withdrawn).toEqual(['clock of b', 'clock of b'])
    a.acknowledge(a.problems.present()[0]?.id ?? '', { actor: 'ada', address: '10.0.0.1' })
    await env.advance(11_000)

    // A problem that becomes more severe than when it was acknowledged counts as new again.
    found.set('b', [finding('clock_skewed', 'b', { severity: 'critical' })])
    await env.advance(16_000)
    for (const { problems } of nodes)
      expect(problems.present()).toMatchObject([{ severity: 'critical', acknowledged: null }])

    // A node that restarts and loses the acknowledgement learns it from the other nodes.
    a.acknowledge(a.problems.present()[0]?.id ?? '', { actor: 'ada', address: '10.0.0.1' })
    await env.advance(31_000)
    await b.problems.stop()
    const again = start('b')
    await again.problems.start(undefined)
    await env.advance(21_000)
    expect(again.problems.present()).toMatchObject([{ acknowledged: { by: 'ada, from 10.0.0.1' } }])
    for (const { problems } of [a, again, c]) await problems.stop()
  })

  it('are still known after a restart, and silence their alerts when acknowledged', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const data = createMemoryData()
    const { found, join } = createFabric(env, 'a')
    found.set('a', [{ ...gone('b'), alerts: ['b is gone'] }, finding('clock_skewed', 'c')])
    const first = join('a')
    await first.problems.start(openMemoryStorage(data))
    await env.advance(6_000)
    const [problem] = first.problems.present()
    expect(first.problems.acknowledge(problem?.id ?? '', 'ada')).toMatchObject({
      acknowledged: { by: 'ada' },
    })
    expect(first.acknowledged).toEqual(['b is gone'])
    await first.problems.stop()
    found.set('a', [gone('b')])
    const second = join('a')
    await second.problems.start(openMemoryStorage(data))
    await env.advance(6_000)
    expect(second.problems.present()).toMatchObject([
      { id: problem?.id, since: problem?.since, acknowledged: { by: 'ada' } },
    ])
    expect(brief(second.problems.past())).toEqual(['clock_skewed'])
    await second.problems.stop()
  })

  it('outlive all replicas in their shared storage, and are listed once', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const shared = openMemoryStorage(createMemoryData())
    const start = async (...findings: Finding[]) => {
      const { found, join } = createFabric(env, 'a')
      const { problems } = join('a')
      await problems.start(openMemoryStorage(createMemoryData()), shared)
      found.set('a', findings)
      return { found, problems }
    }
    const replicas = [await start(), await start()]
    for (const { found } of replicas) {
      found.set('a', [gone('b')])
      await env.advance(20_000)
    }
    const ids = replicas.map(({ problems }) => problems.present()[0]?.id)
    expect(new Set(ids).size).toBe(2)
    for (const { problems } of replicas) await problems.stop()
    const { problems } = await start()
    await env.advance(6_000)
    expect(problems.past().map(({ id }) => id)).toEqual([ids[0]])
    await problems.stop()
  })
})

describe('the problem report of a node', () => {
  it('is not repeated to a caller that already has it', () => {
    const env = createVirtualEnv({ seed: 1 })
    const { run } = problemsFunction({
      clock: env.clock,
      examined: () => [gone('b')],
      authorize: () => true,
    })
    const ask = (run as (call: object) => unknown).bind(null, {}) as (known: string | null) => {
      readonly state: string
      readonly suspicions?: readonly Suspicion[]
    }
    const { state, suspicions } = ask(null)
    expect(suspicions).toHaveLength(1)
    expect(ask(state)).toEqual({ state, observed_at: env.clock.wall() })
  })

  it('is refreshed with current figures, but not on every request', async () => {
    const env = createVirtualEnv({ seed: 1 })
    let messages = 12
    const { run } = problemsFunction({
      clock: env.clock,
      examined: () => [{ ...stuck('c'), summary: `${messages} messages wait.` }],
      authorize: () => true,
    })
    const ask = (run as (call: object) => unknown).bind(null, {}) as (known: string | null) => {
      readonly state: string
      readonly suspicions?: readonly Suspicion[]
    }
    const { state } = ask(null)
    messages = 98
    await env.advance(5_000)
    expect(ask(state).suspicions).toBeUndefined()
    await env.advance(10_000)
    expect(ask(state).suspicions).toMatchObject([{ summary: '98 messages wait.' }])
  })

  it('changes when a fault is over and is kept only to explain others', async () => {
    const env = createVirtualEnv({ seed: 1 })
    let minor = false
    const { run } = problemsFunction({
      clock: env.clock,
      examined: () => [{ ...gone('b'), minor }],
      authorize: () => true,
    })
    const ask = (run as (call: object) => unknown).bind(null, {}) as (known: string | null) => {
      readonly state: string
      readonly suspicions?: readonly Suspicion[]
    }
    const { state } = ask(null)
    minor = true
    await env.advance(1_000)
    expect(ask(state).suspicions).toMatchObject([{ minor: true }])
  })

  it('names faults by the texts that released nodes use, and passes unknown ones on', () => {
    const causes = ['peer:ws://b:1', 'link:a and b', 'of_an_application', 'later:']
    const said = { state: 'x', observed_at: 0, suspicions: [{ ...gone('b'), causes }] }
    const [heard] = readProblemsAnswer(said, 0)?.findings ?? []
    expect(heard?.causes?.slice(0, 2)).toEqual([
      faults.nodeUnavailable('ws://b:1'),
      faults.linkBroken('b', 'a'),
    ])
    expect(heard && asSuspicion(heard).causes).toEqual(causes)
  })

  it.each(['work', 'badCases', 'stuck'])('is refused if the service in %s is no text', (member) => {
    const read = (service: unknown) => {
      const work = { kind: 'route', name: 'GET /stock', symptom: 'slow', service }
      const suspicions = [{ ...asSuspicion(gone('b')), [member]: work }]
      return readProblemsAnswer({ state: 'x', observed_at: 0, suspicions }, 0)?.findings
    }
    expect(read('stock')).toMatchObject([{ [member]: { service: 'stock' } }])
    expect(read({ toString: 1 })).toBeUndefined()
  })

  it('keeps the causes of a stall', () => {
    const read = (more: object) =>
      readProblemsAnswer(
        {
          state: 'x',
          observed_at: 0,
          suspicions: [{ ...finding('cpu_starved', 'b', more), causes: ['peer:b'] }],
        },
        0,
      )?.findings
    expect(read({ acted: [{ from: -9, until: -7 }] })).toMatchObject([
      { causes: [faults.nodeUnavailable('b')] },
    ])
  })

  it("has its times converted to the reader's clock, and may suggest only known commands", () => {
    const said = (more: object) => ({
      state: 'x',
      observed_at: 1_000,
      suspicions: [{ ...asSuspicion(gone('b')), since: 990, ...more }],
    })
    const read = (more: object) => readProblemsAnswer(said(more), 5_000)?.findings
    expect(read({})).toMatchObject([{ since: 4_990 }])
    expect(read({ command: 'rm -rf /', alerts: ['x'] })).toMatchObject([
      { command: '', alerts: [] },
    ])
    for (const command of ['mpreg explain peer b', 'timedatectl status', 'ss -tnp sport = :5123']) {
      expect(read({ command, machine: 'c' })).toMatchObject([{ command, machine: 'c' }])
    }
    expect(read({ command: 'ss -tnp sport = :5123; reboot' })).toMatchObject([{ command: '' }])
    expect(read({ acted: [{ from: 980, until: 990 }], seenAt: [985] })).toMatchObject([
      { acted: [{ from: 4_980, until: 4_990 }], seenAt: [4_985] },
    ])
    expect(read({ severity: 'awful' })).toEqual([])
    expect(read({ code: 'No Code' })).toEqual([])
    expect(read({ evidence: 'none' })).toBeUndefined()
    expect(readProblemsAnswer('nothing', 0)).toBeUndefined()
  })
})
