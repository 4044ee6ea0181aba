/**
 * Checks that each queue metric of a node has an event of its own, and changes when that event
 * occurs.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { queueSystem } from '../../../src/jobs/server/index.ts'
import type { NodeQueues } from '../../../src/node/app/index.ts'
import { definitions } from '../../../src/node/host/systems/definitions.ts'
import { metricSections } from '../../../src/observe/http-api/prometheus/catalogue.ts'
import { bridgedTo, waitUntil } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { declaredNumbers } from './number-declared.ts'
import { numbersOf } from './number-leaves.ts'
import { unmovedAfter } from './number-watch.ts'
import { MOVED_BY, QUEUE_EVENTS, type QueueEvent } from './queue-sources.ts'

const declared = declaredNumbers([...metricSections, ...(queueSystem.metrics ?? [])])

/** Metrics that have "queue" in their name but are about something else. */
const OF_OTHERS =
  /store_forward_queued|queue_to_cache_events|resolver_cache|\/explain\/queue timestamp|\/metrics\/queue timestamp/

const kindsOfSystems = definitions.flatMap(({ explains = [] }) => explains.map(({ kind }) => kind))

/**
 * Metrics that no event of the scenario changes. The doctor sees them only after a message has
 * waited, or been with a consumer, for several seconds.
 */
const COMES_WITH_TIME =
  /diagnosis\.queues\[\]\.(?:stalled\.|blocked\.|delayed$|failing\.(?:acknowledged|(?:latest_)?seconds)$)/

describe('the queue metrics of a node', () => {
  let node: MonitoredNode
  let peer: MonitoredNode
  const queues = () => node.node.queues as NodeQueues
  const far = () => peer.node.queues as NodeQueues
  const questions = Object.fromEntries(
    [
      '/health/clusters/{cluster_id}',
      '/performance/clusters/{cluster_id}',
      '/routing/trace',
      '/timelines/{id}',
      '/metrics/timeseries',
    ]
      .concat(
        ['function', 'route', 'peer', 'topic', ...kindsOfSystems].map((kind) => `/explain/${kind}`),
      )
      .map((path): [string, string[]] => [path, []]),
  )
  const seen = new Set<string>()
  const look = async (paths?: ReadonlySet<string>) => {
    const asked = { ...questions, '/explain/queue': ['/explain/queue?name=jobs'] }
    const all = await numbersOf(node, asked, paths)
    const numbers = new Map(
      [...all].filter(([name]) => name.includes('queue') && !OF_OTHERS.test(name)),
    )
    for (const name of numbers.keys()) seen.add(name)
    return numbers
  }
  const take = async (max = 1, name = 'jobs') =>
    (await queues().get(name)?.receive({ subscriberId: 'w', max })) ?? []

  const events: Readonly<Record<QueueEvent, () => unknown>> = {
    async 'queues are made'() {
      await addQueue(node.node, 'jobs', {
        max_size: 3,
        max_retries: 1,
        max_in_flight: 1,
        dead_letters_max: 1,
        enable_deduplication: true,
      })
      await addQueue(node.node, 'brief', { message_ttl_seconds: 0.02 })
    },
    async sends() {
      for (let n = 0; n < 3; n++) await node.node.call('queue_send', 'jobs', { n })
    },
    async 'refused sends'() {
      await queues().sendAnywhere('jobs', { n: 2 })
      await queues().sendAnywhere('jobs', { n: 3 })
    },
    'a receiver waits'() {
      void queues().get('brief')?.receive({ subscriberId: 'w', waitSeconds: 15 })
    },
    async expiry() {
      await queues().sendAnywhere('brief', 1, { topic: 'later', options: { delay_seconds: 1 } })
    },
    async processing() {
      const [message] = await take()
      await new Promise((resolve) => setTimeout(resolve, 20))
      await queues()
        .get('jobs')
        ?.durably.acknowledge(message?.message_id ?? '', 'w')
    },
    'deliveries pause': () => take(2),
    async failures() {
      const jobs = queues().get('jobs')
      await node.node.call('queue_dead_letters', 'jobs')
      // Rejects the message in flight and then the other one, each twice.
      const inFlight = async () => ((await take())[0] ?? { message_id: '' }).message_id
      for (const id of flown) await jobs?.durably.reject(id, 'w', {})
      for (let i = 0; i < 3; i++) await jobs?.durably.reject(await inFlight(), 'w', {})
    },
    redrive: () => queues().get('jobs')?.durably.redrive(),
    'subscription to a queue': () =>
      queues()
        .get('jobs')
        ?.subscribe({ subscriberId: 's', topicPattern: 'nothing', deliver: () => {} }),
    async 'publication to a queue'() {
      await node.node.anywhere.queues.routeTopic('user.#', 'jobs')
      node.node.publish('user.new', 1)
    },
    'queue of a peer': () => addQueue(peer.node, 'far', { max_size: 1 }),
    async 'sends to the peer'() {
      for (let n = 0; n < 2; n++) await queues().sendAnywhere('far', n)
    },
    async 'sends of the peer'() {
      await addQueue(node.node, 'open', { max_size: 1 })
      await waitUntil('the peer has heard', () => far().discover('open').length === 1)
      for (let n = 0; n < 2; n++) await far().sendAnywhere('open', n)
    },
    'subscription of the peer': () =>
      far().subscribeAnywhere({ subscriberId: 's', queuePattern: 'open', deliver: () => {} }),
    'a queue is paused': () => queues().get('brief')?.pause(),
    'subscription at the peer': () =>
      queues().subscribeAnywhere({ subscriberId: 's', queuePattern: 'far', deliver: () => {} }),
  }
  const flown: string[] = []

  beforeAll(async () => {
    node = await startMonitored({
      name: 'a',
      enableDefaultQueue: true,
      ...bridgedTo('oak', ['elm']),
    })
    peer = await startMonitored({
      name: 'b',
      enableDefaultQueue: true,
      peers: [node.node.url],
      ...bridgedTo('elm', ['oak']),
    })
    await waitUntil('they are linked', () => node.node.snapshot().fabric?.peers.links.peers === 1)
  })
  afterAll(() => Promise.all([node.stop(), peer.stop()]))

  it('each change when the event that they measure occurs, and each has such an event', async () => {
    const unmoved: Record<string, readonly string[]> = {}
    let before = await look()
    for (const event of QUEUE_EVENTS as QueueEvent[]) {
      const done = await events[event]()
      if (event === 'deliveries pause')
        flown.push(...(done as { message_id: string }[]).map(({ message_id }) => message_id))
      const metrics = declared.filter((number) => number.event === event)
      const left = await unmovedAfter(before, MOVED_BY[event], metrics, look)
      if (left.length > 0) unmoved[event] = left
      before = await look()
    }
    expect(unmoved).toEqual({})
    const known = new Set<string>(Object.values(MOVED_BY).flat())
    const isKnown = (name: string) =>
      COMES_WITH_TIME.test(name) || known.has(name) || declared.some(({ matches }) => matches(name))
    expect([...seen].filter((name) => !isKnown(name)).sort()).toEqual([])
    expect([...known].filter((name) => !seen.has(name)).sort()).toEqual([])
  })
})
