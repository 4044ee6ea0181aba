import { describe, expect, it } from 'vitest'
import { reachableBytes } from '../../../../test/support/reachable-bytes.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { resolveSettings } from '../../../core/settings/index.ts'
import { WorkTable } from '../../../core/telemetry/index.ts'
import type { RpcRequest } from '../../../core/wire/index.ts'
import { NodeTelemetry } from '../../diagnosis/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { telemetryStores } from './stores.ts'

// The meters are loaded on demand, so their module's index exports only their type.
const { Meters } = await import('../../../observe/recording/meters.ts')

const MINUTES = 10
/** The stores are full after seven minutes, and their memory stops growing two minutes later. */
const LOAD_MINUTES = 13
const MINUTE_MS = 60_000
/** Together, these two rates fill every event store well before the test ends. */
const PEERS_PER_SECOND = 6
const CALLS_PER_PEER = 20
/**
 * The allowed growth of reachable memory between two measurements taken while the stores are full.
 * A leak of a hundred bytes per call would grow by three times as much.
 */
const GROWTH_BYTES_MAX = 1_000_000

type ConnectionEvent = Parameters<
  Parameters<RunningFabric['fabric']['peers']['events']['observe']>[0]
>[0]

/**
 * Sets up the telemetry of a running node in virtual time. The test controls when peers connect and
 * disconnect.
 */
function setup() {
  const env = createVirtualEnv({ seed: 36 })
  let observer: ((event: ConnectionEvent) => void) | undefined
  const events = {
    observe(listener: (event: ConnectionEvent) => void) {
      observer = listener
      return () => {}
    },
  }
  const { settings } = resolveSettings({ clusterId: 'oak' })
  const one = () => 1
  const meters = new Meters({
    release: undefined,
    openCalls: () => [],
    measuredCalls: () => [],
    env,
    settings,
    work: new WorkTable(env, () => 'here'),
    waitingFunctions: new Set(),
    connections: one,
    subscribers: one,
  })
  const telemetry = new NodeTelemetry({
    running: {
      nodeId: 'ws://here:1',
      host: {
        work: new WorkTable(env, () => 'here'),
        env,
        settings,
        systems: { meters: new Map(), onTurnedOn: () => () => {} },
        executor: { snapshot: () => ({ requests_in_flight: 0 }) },
        refusals: { of: () => [], record() {} },
      },
      fabric: {
        peers: {
          events,
          sender: { connected: () => [], clusterOf: () => undefined },
          federationAllows: () => ({ verdict: 'authorized' }),
        },
        routingOnDemand: { whenCreated() {} },
        membership: { observe: () => () => {} },
      },
    } as unknown as RunningFabric,
    meters,
    probe: { start() {}, stop() {}, read: () => READING },
    print: () => true,
  })
  const stamp = {
    local_node_url: 'ws://here:1',
    timestamp: 0,
    cluster_id: 'elm',
    link: 'dialed',
  } as const

  /**
   * Simulates one second of publications and of peers that connect, are called and are lost. One
   * call in ten fails.
   */
  function work(second: number): void {
    for (let number = 0; number < PEERS_PER_SECOND; number++) {
      const id = `${second} ${number}`
      const peer = `ws://peer:${id}`
      observer?.({ ...stamp, type: 'connection_established', node_url: peer, instance_id: 'i' })
      for (let call = 0; call < CALLS_PER_PEER; call++) {
        const u = `request ${id} ${call}`
        const error = call % 10 === 0 ? new Error('by design') : undefined
        meters.callEnded({
          requestId: u,
          fun: 'f',
          hop: peer,
          target: peer,
          cluster: 'elm',
          hopCount: 1,
          durationMs: 3,
          error,
        })
        meters.ended(
          { u, cmds: [{ fun: 'f' }] } as unknown as RpcRequest,
          5,
          env.clock.monotonic(),
          error,
        )
      }
      meters.published('news', `message ${id}`, 2, 1, env.clock.monotonic())
      observer?.({
        ...stamp,
        type: 'connection_lost',
        node_url: peer,
        why: 'closed',
        code: 1006,
        reason: '',
      })
    }
  }

  return { env, telemetry, work }
}

const READING = {
  cpu_usage_percent: 10,
  cpu_seconds_total: 1,
  rss_bytes: 1,
  heap_used_bytes: 1,
  memory_limit_bytes: 2,
  event_loop_p99_ms: null,
  started_at: 0,
}

describe('stored telemetry', () => {
  it('stays within its limits through ten idle minutes and a long load, and so does memory', async () => {
    const { env, telemetry, work } = setup()
    const stores = () => telemetryStores(telemetry)
    const beyond = () =>
      Object.entries(stores()).filter(([, { entries, max }]) => !(entries <= max))
    telemetry.start()

    for (let minute = 0; minute < MINUTES; minute++) {
      await env.advance(MINUTE_MS)
      expect(beyond()).toEqual([])
    }
    const idle = stores()
    expect([
      idle.events?.entries,
      idle.running_requests?.entries,
      idle.alert_history?.entries,
    ]).toEqual([0, 0, 0])
    // These are the node's own housekeeping events: one for the start, and one check of each of
    // four systems every ten seconds.
    expect([idle.upkeep_events?.entries, idle.chains?.entries, idle.timelines?.entries]).toEqual([
      241, 241, 241,
    ])

    let settledBytes = 0
    for (let second = 0; second < LOAD_MINUTES * 60; second++) {
      work(second)
      await env.advance(1_000)
      expect(beyond()).toEqual([])
      if (second === (LOAD_MINUTES - 4) * 60) settledBytes = reachableBytes()
    }
    const full = stores()
    for (const name of ['events', 'upkeep_events'])
      expect(full[name]?.entries, name).toBe(full[name]?.max)
    expect(full.alert_history?.entries).toBeGreaterThan(0)
    expect(reachableBytes() - settledBytes).toBeLessThan(GROWTH_BYTES_MAX)

    telemetry.stop()
    expect(env.pendingTimers).toBe(0)
  })
})
