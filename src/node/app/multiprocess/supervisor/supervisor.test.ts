import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import { HEARTBEAT_MS, type ToProcess } from '../../../host/index.ts'
import { type ProcessEvents, Supervisor } from './supervisor.ts'

/** How the application behaves if it is started now. */
type Behaviour =
  'works' | 'fails_at_once' | 'fails_after_start' | 'never_starts' | 'hangs_in_start' | 'never_ends'

const STEP_MS = 10

/**
 * Creates a supervisor whose processes take 10 ms for each step, and records their events in order.
 */
function machine(count: number, first: Behaviour = 'works') {
  const env = createVirtualEnv({ seed: 1 })
  const program = { behaviour: first }
  const history: string[] = []
  /** The pids of processes that send no heartbeats. */
  const frozen = new Set<number>()
  const processes: { number: number; atMs: number; events: ProcessEvents; got: ToProcess[] }[] = []

  function spawn(number: number, events: ProcessEvents) {
    const { behaviour } = program
    const got: ToProcess[] = []
    const pid = processes.push({ number, atMs: env.clock.monotonic(), events, got })
    const later = (step: () => void) => void env.timers.after(STEP_MS, step)
    const end = (code: number | null, signal: string | null = null) =>
      later(() => {
        history.push(`${pid} ended`)
        events.ended(code, signal)
      })
    if (behaviour === 'fails_at_once') end(1)
    else if (behaviour !== 'never_starts') later(() => events.message({ mpreg: 'prepared' }))
    const send = (message: ToProcess) => {
      got.push(message)
      if (message.mpreg === 'stop' && behaviour !== 'never_ends') end(0)
      if (message.mpreg !== 'start' || behaviour === 'hangs_in_start') return
      env.timers.every(HEARTBEAT_MS, () => {
        if (!frozen.has(pid)) events.message({ mpreg: 'alive' })
      })
      later(() => {
        history.push(`${pid} serves as ${number}`)
        const url = `ws://oak:${7400 + number}`
        events.message({ mpreg: 'ready', url, sharedUrl: 'ws://oak:7400', monitoringUrl: null })
        if (behaviour === 'fails_after_start') end(1)
      })
    }
    return { pid, send, kill: () => end(null, 'SIGKILL') }
  }

  const portsFor = () => Promise.reject(new Error('not asked'))
  const supervisor = new Supervisor(
    env,
    { directory: '', spawn, portsFor, removeFiles() {} },
    count,
  )
  const outcome = supervisor.run(() => history.push('ready')).then(() => 'stopped', String)
  const pids = () => supervisor.report().processes.map(({ pid }) => pid)
  return { env, frozen, history, outcome, pids, processes, program, supervisor }
}

async function stableMachine(count: number, first?: Behaviour) {
  const started = machine(count, first)
  await started.env.advance(20_000)
  started.history.length = 0
  return started
}

describe('the supervisor', () => {
  it('starts the first process alone, then the others', async () => {
    const { env, history } = machine(3)

    await env.advance(100)

    expect(history).toEqual(['1 serves as 1', '2 serves as 2', '3 serves as 3', 'ready'])
  })

  it.each<[Behaviour, number]>([
    ['fails_at_once', 1],
    ['fails_after_start', 3],
  ])('gives up on an application that %s, after %d attempts', async (behaviour, attempts) => {
    const { env, outcome, processes } = machine(1, behaviour)

    await env.advance(60_000)

    expect(await outcome).toBe('ProcessesError: process 1 cannot start: it ended with exit code 1')
    expect(processes).toHaveLength(attempts)
  })

  it('never gives up on an application that has worked before, and backs off up to 30 s', async () => {
    const { env, processes, program, supervisor } = await stableMachine(2)
    program.behaviour = 'fails_at_once'

    processes[1]?.events.ended(null, 'SIGKILL')
    await env.advance(120_000)

    const starts = processes.slice(2).map(({ atMs }) => atMs)
    const pauses = starts.slice(1).map((atMs, i) => atMs - (starts[i] as number) - STEP_MS)
    expect(pauses).toEqual([200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 30_000, 30_000])
    program.behaviour = 'works'
    await env.advance(60_000)
    expect(supervisor.report().processes[1]).toMatchObject({
      state: 'running',
      restarts: 12,
      failuresInRow: 0,
    })
  })

  it("does not count the exit code of an operator's restart as a failure", async () => {
    const { env, processes, supervisor } = await stableMachine(1)

    processes[0]?.events.ended(75, null)
    await env.advance(2 * STEP_MS)

    expect(supervisor.report().processes).toMatchObject([
      { state: 'running', restarts: 0, replacements: 1, lastFailure: null },
    ])
  })

  it('replaces the processes one at a time, ending with the first', async () => {
    const { env, history, supervisor } = await stableMachine(2)

    supervisor.reload()
    await env.advance(5_000)

    expect(history).toEqual(['2 ended', '3 serves as 2', '1 ended', '4 serves as 1'])
  })

  it('combines signals received during a reload into one further reload', async () => {
    const { env, pids, supervisor } = await stableMachine(2)

    for (let i = 0; i < 5; i++) supervisor.reload()
    await env.advance(60_000)

    expect(pids()).toEqual([6, 5])
  })

  it.each<[Behaviour, string]>([
    ['fails_at_once', 'the new process 2 ended with exit code 1'],
    ['never_starts', 'the new process 2 started no node within 60 s'],
  ])('keeps all old processes if the new application %s', async (behaviour, reason) => {
    const { env, pids, program, supervisor } = await stableMachine(2)
    program.behaviour = behaviour

    supervisor.reload()
    await env.advance(100_000)

    expect(pids()).toEqual([1, 2])
    expect(supervisor.report().reloadFailure).toMatchObject({ reason })
  })

  it('reports a process without heartbeats until it resumes, and does not kill it', async () => {
    const { env, frozen, pids, supervisor } = await stableMachine(2)
    const stuck = () => supervisor.report().processes.map(({ isStuck }) => isStuck)

    frozen.add(2)
    await env.advance(14_000)
    expect(stuck()).toEqual([false, true])
    await env.advance(600_000)
    frozen.clear()
    await env.advance(HEARTBEAT_MS)

    expect(stuck()).toEqual([false, false])
    expect(pids()).toEqual([1, 2])
  })

  it('replaces a stuck process before one that is serving', async () => {
    const { env, frozen, history, supervisor } = await stableMachine(2)
    frozen.add(1)
    await env.advance(14_000)

    supervisor.reload()
    await env.advance(5_000)

    expect(history).toEqual(['1 ended', '3 serves as 1', '2 ended', '4 serves as 2'])
  })

  it('abandons a reload whose process hangs during startup, and accepts the next reload', async () => {
    const { env, pids, program, supervisor } = await stableMachine(2)
    program.behaviour = 'hangs_in_start'

    supervisor.reload()
    await env.advance(70_000)
    expect(supervisor.report()).toMatchObject({
      processes: [{ pid: 1 }, { state: 'starting', isStuck: true }],
      reloadFailure: { reason: 'the new process 2 started no node within 60 s' },
    })
    program.behaviour = 'works'
    supervisor.reload()
    await env.advance(5_000)

    expect(pids()).toEqual([5, 4])
  })

  it('keeps the old processes if a reload fails in the first seconds after startup', async () => {
    const { env, program, supervisor } = machine(2)
    await env.advance(100)
    program.behaviour = 'fails_after_start'

    supervisor.reload()
    await env.advance(60_000)

    expect(supervisor.report().processes[0]).toMatchObject({ pid: 1, state: 'running' })
  })

  it('does not replace a second process while one is down', async () => {
    const { env, pids, program, supervisor } = await stableMachine(3)
    program.behaviour = 'fails_after_start'

    for (let i = 0; i < 20; i++) {
      supervisor.reload()
      await env.advance(1_515)
    }

    expect(pids().slice(0, 2)).toEqual([1, 2])
  })

  it('also stops a waiting replacement process, and kills processes that do not exit', async () => {
    const { env, history, outcome, supervisor } = await stableMachine(2, 'never_ends')
    supervisor.reload()
    await env.advance(100)

    void supervisor.stop()
    await env.advance(20_000)

    expect(await outcome).toBe('stopped')
    expect(history.toSorted()).toEqual(['1 ended', '2 ended', '3 ended'])
  })

  it('grants each scheduled run to only one process', async () => {
    const { processes } = await stableMachine(2)

    for (const dueMs of [1_000, 2_000, 2_000, 1_000])
      for (const { events } of processes) events.message({ mpreg: 'claim', key: 'tick', dueMs })

    const answers = processes.map(({ got }) =>
      got.flatMap((message) => (message.mpreg === 'claimed' ? message.isGranted : [])),
    )
    expect(answers).toEqual([
      [true, true, true, false],
      [false, false, false, false],
    ])
  })
})
