/**
 * Three replicas on PostgreSQL bill subscriptions. A change behind `patched` is deployed, rolled
 * back and deployed again, while their connections to the database stall.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, vi } from 'vitest'
import { connectCluster } from '../../../../src/client-node.ts'
import { freePorts } from '../../../../src/tools/testing/index.ts'
import { createPostgresServer } from '../../../node/storage/postgres-server.ts'
import type { Subscription } from './billing-program.ts'
import { Fleet } from './fleet.ts'
import { judgeSteps, judgeTicks } from './verdict.ts'

interface Size {
  readonly runs: number
  /** How long the load goes on before the first replica is replaced, and after each one. */
  readonly stageMs: number
  readonly longestStallMs: number
  /** How long the runs may take once the last stall has ended. */
  readonly patienceMs: number
  /** The URL of the package that the replicas use. By default it is this checkout. */
}

const ROLLOUTS = [2, 1, 2] as const
const GATES = ['payment', 'receipt', null] as const
const LAST_MONTH = 2
/**
 * The lengths of the stalls in turn, as shares of the longest. With 60 s, they lie on both sides of
 * the 30 s after which a node gives a statement up, so that it is repeated.
 */
const STALL_SHARES = [1, 0.1, 0.6, 0.25, 0.55, 0.03, 0.8]
/**
 * For each text, one connection at a time is stalled as it sends that text. They catch the start of
 * a generation, a suspension, and the records of the steps that pay.
 */
const STALLED_TEXTS = ['generation', 'sinceMs', 'charge', 'authorize', 'capture']

/** Returns the figures of the trial. */
export async function billThroughRollouts(size: Size) {
  const { longestStallMs, runs } = size
  const server = await createPostgresServer({ fsync: true })
  onTestFinished(() => server.dispose())
  await server.start()
  const ports = await freePorts(3)
  const graceMs = longestStallMs / 2
  await using fleet = new Fleet({ databaseUrl: server.url, ports, graceMs })
  await Promise.all(ports.map((port) => fleet.deploy(port, 1)))
  await using client = await connectCluster({
    seeds: ports.map((port) => `ws://127.0.0.1:${port}`),
  })
  const beganMs = Date.now()

  let isDeploying = true
  async function keepStalling(first: number, stall: (turn: number, ms: number) => Promise<void>) {
    for (let turn = first; isDeploying; turn++)
      await stall(turn, longestStallMs * (STALL_SHARES[turn % STALL_SHARES.length] as number))
  }
  // One stalled statement can hold up all runs of its replica. The stalls of single connections
  // therefore share a replica, so that the third one usually keeps the load going.
  let victim = 0
  const stalling = Promise.all([
    keepStalling(0, (_, ms) => fleet.stallReplica(++victim, ms)),
    ...STALLED_TEXTS.map((text, first) =>
      keepStalling(first, (_, ms) => fleet.stallConnection(victim + 1, text, ms)),
    ),
  ])

  const ids: string[] = []
  const requests: Promise<unknown>[] = []
  const persist = <T>(request: () => Promise<T>) =>
    vi.waitFor(request, { timeout: 2 * longestStallMs + size.patienceMs, interval: 250 })
  const stages = [undefined, ...ROLLOUTS.flatMap((to) => ports.map((port) => ({ port, to })))]
  const stageEnds = stages.map(() => Promise.withResolvers<void>())
  /** A gate opens up to four stages later, so that its run meets a whole rollout. */
  async function subscribe(id: string, number: number, stage: number): Promise<void> {
    const input: Subscription = { month: 0, lastMonth: LAST_MONTH, gate: GATES[number % 3] ?? null }
    const run = await persist(() => client.workflows.start('bill', input, { id }))
    if (input.gate === null) return
    await (stageEnds[stage + (number % 5)] ?? stageEnds.at(-1))?.promise
    await persist(() => run.signal('go', null, { id: 'go' }))
  }
  async function load(stage: number): Promise<void> {
    while (ids.length < (runs * (stage + 1)) / stages.length) {
      const id = `customer-${ids.length}`
      requests.push(subscribe(id, ids.push(id), stage))
      await sleep((size.stageMs * stages.length) / runs)
    }
    // On a slow machine, the runs must not all be left to the last version.
    const begun = () => new Set(fleet.events.map((event) => event.what === 'got' && event.run)).size
    await persist(async () =>
      expect(begun()).toBeGreaterThan(ids.length - runs / stages.length / 2),
    )
  }
  try {
    for (const [stage, change] of stages.entries()) {
      await Promise.all([load(stage), change && fleet.deploy(change.port, change.to)])
      stageEnds[stage]?.resolve()
    }
  } finally {
    isDeploying = false
    await stalling
  }
  await Promise.all(requests)
  const calmMs = Date.now()

  const stranded: string[] = []
  for (const id of ids) {
    const timeoutMs = Math.max(1_000, calmMs + size.patienceMs - Date.now())
    const run = client.workflows.get('bill', id)
    if ((await run.result({ timeoutMs }).catch(String)) !== LAST_MONTH)
      stranded.push(`${id}: ${JSON.stringify(await run.status())}`)
  }
  const endedMs = Date.now()
  const tickEvents = () => fleet.events.filter((event) => event.what === 'tick')
  const judgeSchedule = () => judgeTicks(beganMs, calmMs, tickEvents())
  while (judgeSchedule().faults.ticksMissing.length > 0 && Date.now() < calmMs + size.patienceMs)
    await sleep(250)

  const schedule = judgeSchedule()
  const steps = judgeSteps(
    ids.flatMap((id) => Array.from({ length: LAST_MONTH + 1 }, (_, month) => `${id} ${month}`)),
    fleet.events.filter((event) => event.what !== 'tick'),
  )
  const faults = Object.entries({ stranded, ...steps.faults, ...schedule.faults })
  expect(Object.fromEntries(faults.filter(([, list]) => list.length > 0))).toEqual({})
  const { newPath, oldPath, onBothVersions } = steps.figures
  expect(ids).toHaveLength(runs)
  expect(Math.min(newPath, oldPath, onBothVersions)).toBeGreaterThan(0)
  expect(fleet.stallsMs.ofConnection.length).toBeGreaterThan(0)
  return {
    ...steps.figures,
    ...schedule.figures,
    stallsMs: fleet.stallsMs,
    killed: fleet.killed,
    disturbedMs: calmMs - beganMs,
    catchingUpMs: endedMs - calmMs,
  }
}
