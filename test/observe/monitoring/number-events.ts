/**
 * A scenario of events that happen to a node in sequence. The node belongs to the cluster `oak`,
 * and other nodes join it, call it, fail and leave. Each event is triggered for real.
 * number-sources.ts lists the numbers that each event must change.
 */
import { type Client, connect } from '../../../src/client-node.ts'
import { TIMESERIES_METRICS } from '../../../src/core/wire/index.ts'
import { lifecycleOf } from '../../../src/node/app/index.ts'
import { bridgedTo, waitUntil } from '../../../src/testing.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { openSession, type WireSession } from '../../core/interop/wire-session.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

export interface Scene {
  /** The node whose numbers are checked. */
  readonly node: MonitoredNode
  /** The events, in the order in which they must happen. */
  readonly events: Readonly<Record<NumberEvent, () => Promise<void>>>
  /** The concrete requests for the paths that need parameters. */
  readonly questions: Readonly<Record<string, readonly string[]>>
  stop(): Promise<void>
}

export const NUMBER_EVENTS = [
  'time passes',
  'client connects',
  'subscription',
  'publication',
  'calls',
  'failing calls',
  'more failing calls',
  'many failing calls',
  'acknowledgement',
  'call in steps',
  'refused unsubscription',
  'peers join',
  'calls to peers',
  'calls under way',
  'calls without answer',
  'calls from peers',
  'publication to peers',
  'unknown function',
  'worker call',
  'malformed frames',
  'process at work',
  'stall',
  'recovery',
  'log lines',
  'new settings',
  'function registered',
  'discovery queries',
  'peer leaves',
] as const
export type NumberEvent = (typeof NUMBER_EVENTS)[number]

/** The id of the multi-step request. */
const STEPS = 'story-of-steps'
/** Enough hanging calls for the remote cluster, and the link to it, to be considered broken. */
const HANGING_FAR = 80
/** Enough hanging calls for the node's own cluster to be considered degraded. */
const HANGING_NEAR = 12
/** Few enough hanging calls for the link to be considered only degraded. */
const HANGING_SELDOM = 4
const CALLS = 40

export async function createScene(): Promise<Scene> {
  const stops: (() => unknown)[] = []
  const [portOfB, deadPort] = (await freePorts(2)) as [number, number]
  const linkState = {
    fabricLinkStateMode: 'prefer',
    fabricLinkStateAnnounceIntervalSeconds: 1,
    fabricRouteAnnounceIntervalSeconds: 1,
  } as const
  const discovery = {
    discoveryResolverMode: true,
    discoveryResolverPruneIntervalSeconds: 1,
    discoveryResolverResyncIntervalSeconds: 1,
    discoverySummaryResolverPruneIntervalSeconds: 1,
    discoverySummaryResolverMode: true,
    discoverySummaryExportEnabled: true,
    discoverySummaryExportIntervalSeconds: 0.5,
    discoverySummaryExportHoldDownSeconds: 0.8,
    discoverySummaryExportStoreForwardSeconds: 60,
  } as const
  const seeds = [`ws://127.0.0.1:${portOfB}`, `ws://127.0.0.1:${deadPort}`]
  const node = await startMonitored(
    {
      name: 'a',
      ...bridgedTo('oak', ['elm']),
      ...linkState,
      ...discovery,
      rpcRequestTimeoutSeconds: 4,
      logLevel: 'INFO',
      peers: seeds,
    },
    (each) => {
      each.register('good', (value: unknown) => value)
      each.register('bad', () => {
        throw new Error('bad by design')
      })
      each.register('slow', (ms: number) => sleep(ms))
      each.register('busy', () => block(STALL_MS))
      each.register('in.worker', {
        module: new URL('../../node/app/fixtures/cpu.ts', import.meta.url),
        export: 'fibonacci',
      })
    },
    { logSink: () => {} },
  )
  const peers = new Map<string, MonitoredNode>()
  const client: Client = await connect(node.node.url)
  let underWay: Promise<unknown> | undefined

  async function join(name: string, clusterId: string, port?: number): Promise<void> {
    const others = ['oak', 'elm'].filter((id) => id !== clusterId)
    const settings = {
      name,
      ...bridgedTo(clusterId, others),
      ...linkState,
      ...(port === undefined ? { peers: [node.node.url] } : { port }),
    }
    const peer = await startMonitored(settings, (each) => {
      each.register(`${name}.good`, () => name)
      each.register(`${name}.slow`, sleep)
      each.register(`${name}.hang`, () => new Promise(() => {}))
      each.subscribe([`news.${name}`], () => {})
    })
    peers.set(name, peer)
    await waitUntil(`${name} can be called`, () => succeeds(node, `${name}.good`))
  }

  const peer = (name: string) => peers.get(name) as MonitoredNode
  const bad = async (times: number) => {
    // Wait for a new second. Only a limited number of requests per second is retained, and the
    // correlation success rate is computed from those.
    await sleep(1_000)
    for (let i = 0; i < times; i++) await client.call('bad').catch(() => {})
  }

  return {
    node,
    get questions() {
      const named = (name: string) => `?name=${encodeURIComponent(name)}`
      return {
        '/health/clusters/{cluster_id}': ['/health/clusters/oak', '/health/clusters/elm'],
        '/performance/clusters/{cluster_id}': [
          '/performance/clusters/oak',
          '/performance/clusters/elm',
        ],
        '/routing/trace': ['/routing/trace?destination=elm'],
        '/explain/function': [`/explain/function${named('c.good')}`],
        '/explain/route': [`/explain/route${named('elm')}`],
        '/explain/peer': ['b', 'd'].map(
          (name) => `/explain/peer${named(peers.get(name)?.node.url ?? 'ws://127.0.0.1:1')}`,
        ),
        '/explain/topic': [`/explain/topic${named('news.today')}`],
        '/explain/queue': [`/explain/queue${named('jobs')}`],
        '/explain/dispatch': [`/explain/dispatch${named('m1')}`],
        '/explain/cache': [`/explain/cache${named('quotes:eurusd')}`],
        '/explain/service': [`/explain/service${named('feed')}`],
        '/timelines/{id}': [`/timelines/${STEPS}`],
        '/metrics/timeseries': TIMESERIES_METRICS.map(
          (metric) => `/metrics/timeseries?metric=${metric}`,
        ),
      }
    },
    events: {
      'time passes': () => sleep(1_000),
      async 'client connects'() {
        const second = await connect(node.node.url)
        stops.push(() => second.close())
      },
      async subscription() {
        await client.subscribe('news.#', () => {})
      },
      'refused unsubscription': () =>
        session(
          (wire) =>
            wire.send(
              '{"role":"pubsub-unsubscribe","subscription_id":"nobody\'s","u":"refused-unsubscription"}',
            ),
          1,
        ),
      async publication() {
        for (let i = 0; i < 5; i++) await client.publish('news.today', { i })
      },
      async calls() {
        for (let i = 0; i < CALLS; i++) await client.call('good', i)
        // Make one call in ten slower than any earlier call, so that every percentile above the
        // median changes.
        const { metrics } = (await node.json('/metrics/rpc')).body as {
          metrics: { p99_latency_ms: number }
        }
        for (let i = 0; i < CALLS / 10; i++)
          await client.call('slow', 40 + 2 * metrics.p99_latency_ms)
      },
      async 'discovery queries'() {
        // The resolver resynchronizes between the two rounds, which makes the cached answers stale.
        for (let round = 0; round < 2; round++) {
          if (round > 0) await sleep(1_100)
          for (let i = 0; i < 2; i++) {
            await client.call('catalog_query', { entry_type: 'functions' })
            await client.call('catalog_query', {
              entry_type: 'functions',
              function_name: 'nobody.has.this',
            })
            await client.call('cluster_map_v2')
            await client.call('cluster_map_v2', { cluster_id: 'nowhere' })
          }
        }
      },
      async 'failing calls'() {
        // Fewer than one call in twenty fails, but there are more than four failures, because up to
        // four raise no alert.
        for (let i = 0; i < 3 * CALLS; i++) await client.call('good', i)
        await bad(5)
      },
      'more failing calls': () => bad(6),
      'many failing calls': () => bad(2 * CALLS),
      async acknowledgement() {
        const { active_alerts: active } = (await node.json('/alerts')).body as {
          active_alerts: { alert_id: string }[]
        }
        for (const { alert_id } of active)
          await node.json('/alerts/acknowledge', {
            method: 'POST',
            body: JSON.stringify({ alert_id }),
          })
      },
      'call in steps': () =>
        session((wire) => {
          const told = {
            return_intermediate_results: true,
            intermediate_result_callback_topic: 'steps.of.it',
          }
          const step = { fun: 'good', kwargs: {}, locs: [] }
          const cmds = [
            { ...step, name: 'one', args: [1] },
            { ...step, name: 'two', args: ['one'] },
          ]
          wire.send(JSON.stringify({ role: 'rpc', cmds, u: STEPS, ...told }))
        }, 1),
      async 'peers join'() {
        await join('b', 'oak', portOfB)
        await join('c', 'elm')
        await join('d', 'oak')
      },
      async 'calls to peers'() {
        // A percentile changes only if enough calls fall into another bucket of the histogram.
        // A busy machine has made more and slower requests to peers by now.
        const { metrics } = (await node.json('/metrics/federation')).body
        const { p95_latency_ms: ms } = (await node.json('/performance')).body.performance_summary
        const slowerMs = 2 * Math.max(ms, metrics.p95_latency_ms ?? 0) + 5
        // For the median, the slow calls must outnumber all earlier ones. The surplus goes to 'c',
        // because the later events need exact shares of failures at the other two.
        const toC = Math.max(CALLS / 2, metrics.total_operations - CALLS / 2)
        for (const [name, length] of Object.entries({ b: CALLS / 2, c: toC, d: CALLS / 2 }))
          await Promise.all(Array.from({ length }, () => client.call(`${name}.slow`, slowerMs)))
      },
      async 'calls under way'() {
        const times = { 'b.hang': HANGING_NEAR, 'c.hang': HANGING_FAR, 'd.hang': HANGING_SELDOM }
        const hanging = Object.entries(times).flatMap(([fun, count]) =>
          Array.from({ length: count }, () => fun),
        )
        underWay = Promise.all(hanging.map((fun) => client.call(fun).catch(() => {})))
      },
      async 'calls without answer'() {
        await underWay
      },
      async 'calls from peers'() {
        for (let i = 0; i < 3; i++) await peer('b').node.call('good', i)
      },
      async 'publication to peers'() {
        await client.publish('news.b', 1)
      },
      async 'unknown function'() {
        await client.call('nobody.has.this').catch(() => {})
      },
      async 'worker call'() {
        await client.call('in.worker', 5)
      },
      'malformed frames': () =>
        session((wire) => {
          wire.send('{ this is no JSON')
          wire.send('{"role":"stranger","u":"strange"}')
        }, 1),
      async 'process at work'() {
        const endMs = performance.now() + 500
        while (performance.now() < endMs) {
          spin(20)
          await sleep(0)
        }
      },
      async stall() {
        await client.call('busy')
      },
      async recovery() {
        for (let i = 0; i < 12; i++)
          await Promise.all(
            Array.from({ length: 10 * CALLS }, (_, value) => client.call('good', value)),
          )
      },
      async 'log lines'() {
        await node.json('/log', { method: 'POST', body: JSON.stringify({ level: 'DEBUG' }) })
        lifecycleOf(node.node).log.warn('a warning that no earlier one suppresses')
        await client.call('good', 1)
      },
      async 'new settings'() {
        node.node.reloadRouting(
          '[fabric_route_export_policy]\nallowed_destinations = ["elm"]\n',
          'toml',
        )
      },
      async 'function registered'() {
        node.node.register('one.more', () => null)
      },
      async 'peer leaves'() {
        await peer('d').stop()
        await waitUntil('it is gone', () => node.node.listPeers().length === 2)
      },
    },
    async stop() {
      for (const stop of stops) await stop()
      await client.close()
      await Promise.all([...peers.values(), node].map((each) => each.stop()))
    },
  }

  /**
   * Sends raw frames that no client library would send, and waits for the given number of replies.
   */
  async function session(talk: (wire: WireSession) => void, answers: number): Promise<void> {
    const wire = await openSession(node.node.url)
    talk(wire)
    for (let i = 0; i < answers; i++) await wire.next()
    await wire.close()
  }
}

/** A stall that is longer than any turn of a healthy event loop. */
const STALL_MS = 1_200

function succeeds({ node }: MonitoredNode, fun: string): Promise<boolean> {
  return node.call(fun).then(
    () => true,
    () => false,
  )
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

/** Blocks the event loop without using the processor, like a synchronous read from a slow disk. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

/** Keeps the processor busy. */
function spin(ms: number): number {
  const endMs = performance.now() + ms
  let turns = 0
  while (performance.now() < endMs) turns++
  return turns
}
