import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { reachableBytes } from '../../../../test/support/reachable-bytes.ts'
import { createVirtualEnv } from '../../base/index.ts'
import { EVENT_BYTES_MAX } from './constants.ts'
import { EventLog, type EventLogOptions } from './event-log.ts'
import { systemTrackingId } from './tracking-id.ts'

function setup(options?: EventLogOptions) {
  const env = createVirtualEnv({ seed: 1 })
  return { env, events: new EventLog(env, options) }
}

const ULID = '[0-9A-HJKMNP-TV-Z]{26}'
const raw = { correlation_id: 'c', event_type: 'request_start', source_system: 'rpc' } as const

describe('tracking ids', () => {
  it('are those that are given, else new ones', () => {
    const { env, events } = setup()
    expect(events.record(raw)).toMatch(new RegExp(`^mon-${ULID}$`))
    expect(events.record({ ...raw, tracking_id: 'given' })).toBe('given')
    expect(systemTrackingId(env.random, 'rpc')).toMatch(new RegExp(`^rpc-${ULID}$`))
    expect(systemTrackingId(env.random, 'pubsub')).toMatch(/^ps-/)
    expect(systemTrackingId(env.random, 'elsewhere')).toMatch(/^sys-/)
  })
})

describe('event log', () => {
  it('follows a request from start to completion', () => {
    const { events } = setup()
    events.report({ kind: 'request_start', id: 'u1', system: 'rpc', subject: 'echo' })
    expect(events.activeCorrelations).toBe(1)
    events.report({
      kind: 'request_complete',
      id: 'u1',
      system: 'rpc',
      subject: 'echo',
      latencyMs: 3,
      ok: true,
    })
    expect(events.activeCorrelations).toBe(0)
    for (const timeline of [events.timeline('u1'), events.story('u1')]) {
      expect(timeline.map((event) => event.event_type)).toEqual([
        'request_start',
        'request_complete',
      ])
    }
    expect(events.timeline('unknown')).toEqual([])
  })

  it('counts what crosses between systems, hops, breakers and broken stories as they happen', () => {
    const { events } = setup()
    events.report({
      kind: 'publish',
      id: 'u1',
      topic: 't',
      from: 'rpc',
      subscribers: 1,
      latencyMs: 2,
      ok: true,
    })
    events.report({
      kind: 'hop',
      id: 'u1',
      system: 'rpc',
      targetNode: 'ws://b',
      targetCluster: 'b',
      hopCount: 2,
      foreign: true,
      latencyMs: 9,
      ok: false,
    })
    events.report({ kind: 'request_complete', id: 'u2', system: 'rpc', latencyMs: 1, ok: true })
    events.report({ kind: 'circuit_breaker', id: 'b1', endpoint: 'ws://b', state: 'open' })
    expect(events.counts.metrics()).toMatchObject({
      rpc_to_pubsub_events: 1,
      federation_message_hops: [2],
      circuit_breaker_events: 1,
      total_cross_system_correlations: 2,
      correlation_success_rate_percent: 50,
      correlation_tracking_success_rate: 50,
    })
  })

  it('does not call upkeep a correlation, nor let it push requests out', () => {
    const { events } = setup({ upkeepEventsMax: 10 })
    events.report({ kind: 'request_start', id: 'u1', system: 'rpc' })
    for (let i = 0; i < 100; i++) {
      events.report({ kind: 'dial', id: `d${i % 20}`, url: 'ws://p', latencyMs: 0, ok: true })
      events.report({
        kind: 'health_check',
        id: `h${i}`,
        system: 'rpc',
        score: 1,
        status: 'healthy',
        trackingId: `rpc-${i}`,
      })
    }
    expect(events.counts.metrics()).toMatchObject({
      total_cross_system_correlations: 1,
      correlation_success_rate_percent: 100,
    })
    expect(events.timeline('u1')).toHaveLength(1)
    expect(events.snapshot()).toMatchObject({ events: 1, upkeep_events: 10 })
  })

  it('keeps within its limits whatever comes, and chains hold exactly the events that are kept', async () => {
    const kinds = [
      'request_start',
      'request_complete',
      'cross_system_correlation',
      'health_check',
    ] as const
    const event = fc.record({
      correlation_id: fc.constantFrom('a', 'b', 'c', 'd'),
      tracking_id: fc.constantFrom('w', 'x', 'y', 'z'),
      event_type: fc.constantFrom(...kinds),
      success: fc.boolean(),
    })
    await fc.assert(
      fc.property(fc.array(event, { maxLength: 120 }), (list) => {
        const { events } = setup({ eventsMax: 7, upkeepEventsMax: 3, activeMax: 2 })
        for (const each of list) events.record({ ...each, source_system: 'rpc' })
        const inChains = ['a', 'b', 'c', 'd'].flatMap((id) => [...events.timeline(id)])
        const inTimelines = ['w', 'x', 'y', 'z'].flatMap((id) => [...events.story(id)])
        const snapshot = events.snapshot()
        expect(new Set(inTimelines)).toEqual(new Set(inChains))
        expect(inChains).toHaveLength(snapshot.events + snapshot.upkeep_events)
        expect(snapshot.events).toBeLessThanOrEqual(7)
        expect(snapshot.upkeep_events).toBeLessThanOrEqual(3)
        expect(snapshot.active).toBeLessThanOrEqual(2)
        const rate = events.counts.metrics().correlation_success_rate_percent
        expect(rate >= 0 && rate <= 100).toBe(true)
      }),
    )
  })

  it('under load keeps whole stories of some requests, and counts all', () => {
    const { events } = setup({ chainsPerSecondMax: 5 })
    for (let i = 0; i < 100; i++) {
      events.report({ kind: 'request_start', id: `u${i}`, system: 'rpc' })
      events.report({
        kind: 'request_complete',
        id: `u${i}`,
        system: 'rpc',
        latencyMs: 1,
        ok: true,
      })
    }
    expect(events.timeline('u4')).toHaveLength(2)
    expect(events.timeline('u5')).toHaveLength(0)
    expect(events.counts.metrics().total_cross_system_correlations).toBe(100)
    expect(events.activeCorrelations).toBe(0)
    expect(events.snapshot().events).toBe(10)
  })

  it('gives a story that has begun its end, while no new ones are kept', () => {
    const { events } = setup({ chainsPerSecondMax: 1, eventsMax: 3 })
    const hop = {
      kind: 'hop',
      system: 'rpc',
      targetNode: 'ws://b',
      targetCluster: 'b',
      hopCount: 1,
      foreign: true,
      latencyMs: 1,
      ok: true,
    } as const
    events.report({ ...hop, id: 'begun' })
    events.answered('left-out', 'rpc', 'echo', 1, 0)
    events.answered('begun', 'rpc', 'echo', 2, 0)
    events.answered('left-out-too', 'rpc', 'echo', 1, 0)
    expect(events.timeline('begun').map(({ event_type }) => event_type)).toEqual([
      'cross_system_correlation',
      'request_start',
      'request_complete',
    ])
    // Reported at its end, it began before the events on its way.
    expect(events.story('begun').map(({ event_type }) => event_type)).toEqual([
      'request_start',
      'cross_system_correlation',
      'request_complete',
    ])
    expect([
      events.isKept('begun'),
      events.isKept('left-out'),
      events.isKept('left-out-too'),
    ]).toEqual([true, false, false])
    expect(events.counts.metrics().total_cross_system_correlations).toBe(3)
  })

  it('does not keep the end of a story whose start was left out', async () => {
    const { env, events } = setup({ chainsPerSecondMax: 1 })
    for (const id of ['kept', 'left-out'])
      events.report({ kind: 'request_start', id, system: 'rpc' })
    await env.advance(2_000)
    for (const id of ['kept', 'left-out'])
      events.report({ kind: 'request_complete', id, system: 'rpc', latencyMs: 2_000, ok: true })
    expect(events.timeline('kept')).toHaveLength(2)
    expect(events.timeline('left-out')).toEqual([])
    await env.advance(60_000)
    events.report({ kind: 'request_complete', id: 'later', system: 'rpc', latencyMs: 1, ok: true })
    expect(events.timeline('later')).toHaveLength(1)
  })

  it('keeps no more of a text than is of use, and finds a story by an id that was too long', () => {
    const { events } = setup()
    const long = 'x'.repeat(1_000_000)
    const commands = Array.from({ length: 1_000 }, (_, i) => `command-${i}`)
    events.answered(long, 'rpc', long, 3, 0, long)
    events.report({
      kind: 'dependency_resolved',
      id: long,
      level: 0,
      commands,
      latencyMs: 1,
      ok: true,
    })
    events.report({
      kind: 'publish',
      id: long,
      topic: long,
      from: 'rpc',
      subscribers: 1,
      latencyMs: 1,
      ok: true,
    })
    const story = events.story(long)
    expect(story).toHaveLength(4)
    for (const event of story) expect(JSON.stringify(event).length).toBeLessThan(2_000)
    expect(story[1]?.error_message).toBe(`${'x'.repeat(499)}…`)
    expect(story[2]?.metadata.commands).toEqual([...commands.slice(0, 46), '…'])
    expect([events.isKept(long), events.timeline(long).length]).toEqual([true, 4])
    expect(events.activeCorrelations).toBe(0)
  })

  it('shows only the latest 1,000 events of one id', () => {
    const { events } = setup()
    for (let latency_ms = 0; latency_ms < 1_200; latency_ms++) events.record({ ...raw, latency_ms })
    const story = events.story('c')
    expect([story.length, story[0]?.latency_ms]).toEqual([1_000, 200])
  })

  it('stops calling a request running that never completes', async () => {
    const { env, events } = setup()
    events.report({ kind: 'request_start', id: 'lost', system: 'rpc' })
    await env.advance(299_000)
    events.report({ kind: 'request_start', id: 'young', system: 'rpc' })
    await env.advance(2_000)
    events.sweep()
    expect(events.activeCorrelations).toBe(1)
    expect(events.timeline('lost')).toHaveLength(1)
  })
})

describe('the memory of the event log', () => {
  /** Returns the bytes that a log holds after it was given more requests than it can keep. */
  function filled(options: EventLogOptions, errorOf: (request: number) => string | undefined) {
    const { env, events } = setup({ chainsPerSecondMax: Number.POSITIVE_INFINITY, ...options })
    const before = reachableBytes()
    let id = ''
    for (let request = 0; request < 30_000; request++) {
      id = env.random.ulid()
      events.answered(id, 'rpc', `function-${request % 20}`, request / 7, 0, errorOf(request))
    }
    return { bytes: reachableBytes() - before, events, latest: events.story(id) }
  }

  it('is less than 8 MB for 45,000 events of ordinary requests', () => {
    const { bytes, events, latest } = filled({ bytesMax: EVENT_BYTES_MAX }, () => undefined)
    expect(events.snapshot().events).toBe(45_000)
    expect(bytes).toBeLessThan(8e6)
    expect(latest).toMatchObject([
      { event_type: 'request_start', latency_ms: 0, metadata: { subject: 'function-19' } },
      { event_type: 'request_complete', latency_ms: 29_999 / 7, success: true },
    ])
  })

  it('stays within its bound when each request fails with a long error of its own', () => {
    const errorOf = (request: number) => `${request} ${'é€'.repeat(300)}`
    const { bytes, events, latest } = filled({ bytesMax: EVENT_BYTES_MAX }, errorOf)
    expect(bytes).toBeLessThan(EVENT_BYTES_MAX)
    expect(events.snapshot().events).toBeGreaterThan(10_000)
    expect(latest[1]?.error_message).toMatch(/^29999 é€/)

    // The room of the long errors becomes free again.
    for (let request = 0; request < 30_000; request++)
      events.answered(`request-${request}`, 'rpc', 'echo', 1, 0)
    expect(events.snapshot().events).toBe(45_000)
    expect(events.counts.metrics().correlation_success_rate_percent).toBe(100)
  })

  it('has room for all events without a bound in bytes', () => {
    const { events } = filled({}, (request) => `${request} ${'x'.repeat(600)}`)
    expect(events.snapshot().events).toBe(45_000)
  })
})
