/**
 * Three replicas run workflows while they are killed, and halfway through a deploy adds a step. The
 * variables WORKFLOWS, KILLS and KILL_MS (the least time between two kills) set the size, and
 * PATIENCE_MS how long the runs may take after the last kill.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connectCluster } from '../../../src/client-node.ts'
import { freePorts } from '../../../src/tools/testing/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { startReplica } from './replica-process.ts'
import type { Outcome, StepEvent } from './soak-program.ts'

const WORKFLOWS = Number(process.env.WORKFLOWS ?? 2_000)
const KILLS = Number(process.env.KILLS ?? 100)
const KILL_MS = Number(process.env.KILL_MS ?? 1_000)
const PATIENCE_MS = Number(process.env.PATIENCE_MS ?? 120_000)
/**
 * The order of the victims. With SQLite, replica 0 holds the queue, and all work stops while it is
 * down. With PostgreSQL, it lives long enough to declare the others dead.
 */
const VICTIMS = [1, 2, 1, 0, 2, 1, 2, 1, 2]
const STEPS = ['reserve', 'pack', 'label', 'ship']

describe('workflows through kills and a deploy', () => {
  it('all finish on SQLite, and repeat no stored step', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'mpreg-workflows-'))
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    await soak((name, peers) => ({
      name,
      peers,
      persistenceConfig: { mode: 'sqlite', dataDir: join(folder, name) },
    }))
  })

  it.runIf(isPostgresNeeded)('all finish on PostgreSQL, and repeat no stored step', async () => {
    const server = await createPostgresServer({ fsync: true })
    onTestFinished(() => server.dispose())
    await server.start()
    await soak(() => ({ databaseUrl: server.url }))
  })
})

async function soak(storageOf: (name: string, peers: string[]) => object): Promise<void> {
  const ports = await freePorts(3)
  const seeds = ports.map((port) => `ws://127.0.0.1:${port}`)
  const events: StepEvent[] = []
  const start = (at: number, release: number) => {
    const own = { host: '127.0.0.1', port: ports[at], monitoringEnabled: false, logLevel: 'ERROR' }
    const SETTINGS = JSON.stringify({ ...own, ...storageOf(`replica-${at}`, seeds) })
    return startReplica('soak-program.ts', { SETTINGS, RELEASE: `${release}` }, events)
  }
  const over = new AbortController()
  const first = start(0, 1)
  const replicas = [first]
  onTestFinished(async () => {
    over.abort()
    await Promise.all(replicas.map((replica) => replica.kill()))
  })
  await first.ready
  await using client = await connectCluster({ seeds })
  /** How the latest request for each run has fared, which explains a run that does not end. */
  const requests = new Map<string, string>()
  async function persist<T>(id: string, what: string, attempt: () => Promise<T>): Promise<T> {
    requests.set(id, `${what} is unanswered`)
    while (!over.signal.aborted) {
      try {
        const answer = await attempt()
        requests.set(id, `${what} was accepted`)
        return answer
      } catch (error) {
        requests.set(id, `${what} failed with ${error}`)
        await sleep(250)
      }
    }
    return new Promise(() => {})
  }
  await persist('', 'list', () => client.jobs.list('workflow.order'))
  replicas.push(start(1, 1), start(2, 1))

  const deployed = Promise.withResolvers<void>()
  const outcomes = new Map<string, Outcome>()
  const ids: string[] = []
  const signalled: Promise<unknown>[] = []
  /** A signal comes before its wait, during it, or only after the deploy. It is accepted once. */
  async function order(id: string, number: number): Promise<void> {
    const run = await persist(id, 'start', () => client.workflows.start('order', null, { id }))
    await (number % 5 === 4 ? deployed.promise : sleep((number % 5) * 1_000))
    await persist(id, 'signal', () => run.signal('paid', `payment of ${id}`, { id: 'payment' }))
  }
  const beganMs = performance.now()
  for (let kill = 0; kill < KILLS; kill++) {
    const at = VICTIMS[kill % VICTIMS.length] as number
    await replicas[at]?.ready
    while (ids.length < (WORKFLOWS * (kill + 1)) / KILLS) {
      const id = `order-${ids.length}`
      signalled.push(order(id, ids.push(id)))
      await sleep((KILL_MS * KILLS) / WORKFLOWS)
    }
    await replicas[at]?.kill()
    replicas[at] = start(at, kill < KILLS / 2 ? 1 : 2)
  }
  await Promise.all(replicas.map(({ ready }) => ready))
  const killedMs = performance.now()
  deployed.resolve()

  const open = new Set(ids)
  async function collect(id: string): Promise<void> {
    const status = await client.workflows
      .get('order', id)
      .status()
      .catch(() => undefined)
    if (status?.state !== 'completed') return
    outcomes.set(id, status.result as Outcome)
    open.delete(id)
  }
  while (open.size > 0 && performance.now() < killedMs + PATIENCE_MS) {
    await sleep(1_000)
    await Promise.all([...open].map(collect))
  }
  const stories = [...open].slice(0, 3).map(async (id) => {
    const details = await client.jobs.details('workflow.order', id).catch(String)
    return `${id}, last request: ${requests.get(id)}, ${JSON.stringify(details)}`
  })
  expect(open.size, `unfinished runs:\n${(await Promise.all(stories)).join('\n')}`).toBe(0)
  await Promise.all(signalled)

  const { cutShort, upgraded } = checkSteps(outcomes, events)
  const seconds = (from: number, to: number) => `${((to - from) / 1000).toFixed(0)} s`
  console.log(
    [
      `${KILLS} kills in ${seconds(beganMs, killedMs)}; all ${outcomes.size} workflows had ended ${seconds(killedMs, performance.now())} later`,
      `${upgraded} began before the deploy and ran the added step`,
      `${cutShort} executions of steps were cut short before their results were stored`,
    ].join('\n'),
  )
  expect([outcomes.size, cutShort > 0, upgraded > 0]).toEqual([WORKFLOWS, true, true])
}

function checkSteps(outcomes: ReadonlyMap<string, Outcome>, events: readonly StepEvent[]) {
  const byRun = Map.groupBy(events, ({ run }) => run)
  let [cutShort, upgraded] = [0, 0]
  for (const [id, { release, results, signal }] of outcomes) {
    expect(signal, `the signal of ${id}`).toBe(`payment of ${id}`)
    const steps = release === 2 ? [...STEPS, 'audit'] : STEPS
    expect(Object.keys(results).sort(), `the steps of ${id}`).toEqual(steps.toSorted())
    const own = byRun.get(id) ?? []
    if (release === 2 && own.some((event) => event.release === 1)) upgraded++
    for (const [step, all] of Map.groupBy(own, (event) => event.step)) {
      const { got = [], ran = [] } = Object.groupBy(all, ({ what }) => what)
      const story = `step ${step} of ${id}: ${JSON.stringify(all)}`
      // An old replica can finish a run whose added step was cut short.
      const stored = results[step] ?? got[0]?.result
      cutShort += ran.length - (stored === undefined ? 0 : 1)
      if (stored === undefined) continue
      expect([...new Set(got.map(({ result }) => result))], story).toEqual([stored])
      const last = ran.toSorted((a, b) => a.replayMs - b.replayMs).at(-1)
      expect(last?.result, `the stored result must be the last execution of ${story}`).toBe(stored)
    }
  }
  return { cutShort, upgraded }
}
