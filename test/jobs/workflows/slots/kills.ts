/** Three replicas on PostgreSQL serve the runs of many tenants while they are killed. */
import { expect, onTestFinished, vi } from 'vitest'
import { connectCluster } from '../../../../src/client-node.ts'
import { freePorts } from '../../../../src/tools/testing/index.ts'
import { createPostgresServer } from '../../../node/storage/postgres-server.ts'
import { startReplica } from '../replica-process.ts'
import type { TenantEvent } from './tenant-program.ts'

interface Size {
  readonly runs: number
  readonly tenants: number
  readonly kills: number
  readonly perSecond: number
}

const LIMIT = 2
const PATIENCE = { timeout: 600_000, interval: 100 }

/** Returns the figures of the trial. */
export async function serveTenantsThroughKills({ kills, perSecond, runs, tenants }: Size) {
  const server = await createPostgresServer({ fsync: true })
  onTestFinished(() => server.dispose())
  await server.start()
  const ports = await freePorts(3)
  const events: TenantEvent[] = []
  const boot = (port: number | undefined) => {
    const settings = {
      host: '127.0.0.1',
      port,
      databaseUrl: server.url,
      monitoringEnabled: false,
      logLevel: 'ERROR',
    }
    const SETUP = JSON.stringify({ settings, perSecond, maxOpenPerKey: LIMIT })
    return startReplica('slots/tenant-program.ts', { SETUP }, events)
  }
  const replicas = ports.map(boot)
  onTestFinished(async () => void (await Promise.all(replicas.map((one) => one.kill()))))
  const allReady = () => Promise.all(replicas.map(({ ready }) => ready))
  await allReady()
  await using client = await connectCluster({
    seeds: ports.map((port) => `ws://127.0.0.1:${port}`),
  })
  const starts: Promise<unknown>[] = []
  function start(): void {
    const number = starts.length
    const input = { tenant: `tenant-${number % tenants}`, isProbe: number >= runs }
    const options = { id: `${number}`, fairKey: input.tenant }
    starts.push(vi.waitFor(() => client.workflows.start('answer', input, options), PATIENCE))
  }
  const begun = (count: number) =>
    vi.waitUntil(() => new Set(events.map(({ run }) => run)).size >= count, PATIENCE)

  let killsOfOpenRuns = 0
  // The starts stay ahead of the work, so that each kill meets starts, open runs and waiting runs.
  for (let kill = 1; kill <= kills; kill++) {
    const share = (runs - 2 * LIMIT * tenants) / (kills + 1)
    while (starts.length < runs - (kills + 1 - kill) * share) start()
    await Promise.all([begun(kill * share), allReady()])
    while (starts.length < runs - (kills - kill) * share) start()
    // The victim is in the middle of a run's first model call.
    const known = events.length
    const nextCall = () => events.slice(known).find(({ what }) => what === 'plan')
    const { pid, run } = await vi.waitUntil(nextCall, { ...PATIENCE, interval: 10 })
    const at = replicas.findIndex((replica) => replica.pid === pid)
    await replicas[at]?.kill()
    if (!events.some((one) => one.run === run && one.what === 'close' && one.pid === pid))
      killsOfOpenRuns++
    replicas[at] = boot(ports[at])
  }
  await Promise.all([...starts, allReady()])
  await Promise.all(starts.map((_, id) => client.workflows.get('answer', `${id}`).result()))
  // Probes never end, so all of them begin only if every slot is free.
  while (starts.length < runs + LIMIT * tenants) start()
  await begun(starts.length)

  const calls = events.filter(({ what }) => what === 'plan' || what === 'reply')
  const figures = {
    mostOpen: Math.max(
      ...Map.groupBy(events, ({ tenant }) => tenant)
        .values()
        .map(mostOpenRuns),
    ),
    mostCallsInASecond: mostOverlapping(calls.map(({ ms }) => [ms, ms + 1_000])),
    calls: calls.length,
    killsOfOpenRuns,
  }
  expect(figures.mostOpen).toBe(LIMIT)
  expect(figures.calls).toBeGreaterThanOrEqual(2 * runs)
  expect(killsOfOpenRuns).toBeGreaterThanOrEqual(kills / 2)
  expect(figures.mostCallsInASecond).toBeLessThanOrEqual(perSecond)
  return figures
}

function mostOpenRuns(events: readonly TenantEvent[]): number {
  const times = [...Map.groupBy(events, ({ run }) => run).values()].map((own) =>
    own.map(({ ms }) => ms),
  )
  return mostOverlapping(times.map((all) => [Math.min(...all), Math.max(...all)]))
}

function mostOverlapping(spans: readonly (readonly [number, number])[]): number {
  return Math.max(
    ...spans.map(([ms]) => spans.filter(([from, to]) => from <= ms && ms < to).length),
  )
}
