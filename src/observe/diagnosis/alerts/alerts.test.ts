import { describe, expect, it } from 'vitest'
import { createVirtualEnv, type LogScope, silentLog } from '../../../core/base/index.ts'
import type { AlertEvent, ClusterMeasurements } from '../../../core/telemetry/index.ts'
import { ALERT_PRESETS } from '../../../core/telemetry/index.ts'
import type { Problem } from '../../../core/wire/index.ts'
import { Alerts } from './alerts.ts'
import { ThresholdWatch, type ThresholdWatchOptions } from './threshold-watch.ts'

const thresholds = {
  ...ALERT_PRESETS.default,
  avg_latency_ms: { warning: 100, error: 500, critical: 1000 },
  throughput_rps: ALERT_PRESETS.production.throughput_rps,
}

function scene(options: ThresholdWatchOptions = { thresholds }) {
  const lines: string[] = []
  const note = (level: string) => (message: string) => void lines.push(`${level} ${message}`)
  const log: LogScope = {
    ...silentLog,
    info: note('info'),
    warn: note('warn'),
    error: note('error'),
    critical: note('critical'),
    scope: () => log,
  }
  const env = createVirtualEnv({ seed: 1, log })
  const watch = new ThresholdWatch(env, options)
  const alerts = new Alerts(env)
  watch.observe((key, now) => alerts.show(key, now))
  const events: string[] = []
  alerts.subscribe(
    'test',
    ({ type, alert }: AlertEvent) => void events.push(`${type} ${alert.alert_id}`),
  )
  const check = (values: Omit<ClusterMeasurements, 'cluster_id'>, times = 1) => {
    for (let i = 0; i < times; i++) watch.check({ cluster_id: 'eu', ...values })
  }
  const ids = () => alerts.active().map(({ alert_id }) => alert_id)
  return { env, watch, alerts, lines, events, check, ids }
}

const sensitive = {
  thresholds: {
    ...ALERT_PRESETS.default,
    avg_latency_ms: { warning: 1, error: 500, critical: 1000 },
  },
}

describe('threshold alerts', () => {
  it('fire, hide once acknowledged while the condition lasts, and fire again after it was gone', () => {
    const { alerts, check, ids, watch } = scene(sensitive)
    check({ avg_latency_ms: 2 })
    expect(alerts.active()).toEqual([
      {
        alert_id: 'eu_avg_latency_ms_warning',
        severity: 'warning',
        metric_name: 'avg_latency_ms',
        current_value: 2,
        threshold_value: 1,
        cluster_id: 'eu',
        node_id: null,
        timestamp: 1_700_000_000,
        message: 'Elevated latency in cluster eu: 2.0ms',
        resolved: false,
      },
    ])
    watch.acknowledge('eu_avg_latency_ms_warning', 'ada')
    expect(ids()).toEqual([])
    check({ avg_latency_ms: 2 })
    expect(ids()).toEqual([])
    check({ avg_latency_ms: 0.5 })
    check({ avg_latency_ms: 2 })
    expect(ids()).toEqual(['eu_avg_latency_ms_warning'])
  })

  it('stay quiet on a young cluster and an idle one, and speak up when a busy one falls', () => {
    const young = scene()
    young.check({ throughput_rps: 2 }, 4)
    expect(young.ids()).toEqual([])

    const { alerts, check, ids } = scene()
    check({ throughput_rps: 20 }, 20)
    check({ throughput_rps: 9 }, 2)
    expect(ids()).toEqual([])
    check({ throughput_rps: 9 }, 1)
    expect(ids()).toEqual(['eu_throughput_rps_warning'])
    check({ throughput_rps: 0.5 }, 3)
    expect(alerts.active()).toMatchObject([
      { alert_id: 'eu_throughput_rps_critical', threshold_value: 1, current_value: 0.5 },
    ])

    const idle = scene()
    idle.check({ throughput_rps: 4 }, 20)
    idle.check({ throughput_rps: 0 }, 10)
    expect(idle.ids()).toEqual([])
  })

  it('begin the count anew when a drop does not last', () => {
    const { check, ids } = scene()
    check({ throughput_rps: 20 }, 10)
    for (let i = 0; i < 5; i++) {
      check({ throughput_rps: 9 }, 2)
      check({ throughput_rps: 20 })
    }
    expect(ids()).toEqual([])
  })

  it('do not take a drop for the new normal within the hour, but do after it', async () => {
    const { env, alerts, check, ids } = scene()
    check({ throughput_rps: 20 }, 20)
    for (let minute = 0; minute < 59; minute++) {
      check({ throughput_rps: 8 }, 12)
      await env.advance(60_000)
    }
    expect(ids()).toEqual(['eu_throughput_rps_warning'])
    expect(alerts.active()).toMatchObject([{ threshold_value: 10 }])
    await env.advance(60_000)
    check({ throughput_rps: 8 }, 22)
    expect(ids()).toEqual([])
    expect(alerts.history()).toMatchObject([{ state: 'resolved', resolved: true }])
  })

  it('keep the normal of a cluster through an outage, and through a second drop long after the first', async () => {
    const { env, alerts, check, ids } = scene()
    /** The critical limit is a twentieth of it, the warning one half. */
    const limit = () => alerts.active()[0]?.threshold_value
    check({ throughput_rps: 20 }, 20)
    check({ throughput_rps: 9 }, 5)
    check({ throughput_rps: 20 })
    await env.advance(7_200_000)
    check({ throughput_rps: 9 }, 200)
    expect(limit()).toBe(10)
    await env.advance(7_200_000)
    check({ throughput_rps: 0 }, 200)
    expect(limit()).toBe(1)
    expect(ids()).toEqual(['eu_throughput_rps_critical'])
  })

  it('end when a cluster has become one that idles', async () => {
    const { env, check, ids } = scene()
    check({ throughput_rps: 20 }, 20)
    check({ throughput_rps: 2 }, 10)
    await env.advance(3_600_000)
    check({ throughput_rps: 2 }, 20)
    expect(ids()).toEqual(['eu_throughput_rps_error'])
    check({ throughput_rps: 2 }, 2)
    expect(ids()).toEqual([])
  })

  it('give the error band its own severity, and watch processor and memory', () => {
    const { alerts, check } = scene()
    check({
      error_rate_percent: 5,
      cpu_usage_percent: 96,
      memory_usage_percent: 85,
      health_score: 39.96,
    })
    expect(alerts.active().map(({ severity, message }) => `${severity}: ${message}`)).toEqual([
      'error: High error rate in cluster eu: 5.0%',
      'critical: Critical health score in cluster eu: 40.0',
      'critical: Critical CPU usage in cluster eu: 96.0%',
      'warning: Elevated memory usage in cluster eu: 85.0%',
    ])
  })

  it('leave alone what was not measured', () => {
    const { check, ids } = scene()
    check({ cpu_usage_percent: 99, health_score: Number.NaN })
    check({ cpu_usage_percent: null })
    check({})
    expect(ids()).toEqual(['eu_cpu_usage_percent_critical'])
  })

  it('keep the value current, and resolve only when it is well back', () => {
    const { alerts, check, ids } = scene()
    check({ avg_latency_ms: 120 })
    check({ avg_latency_ms: 95 })
    expect(alerts.active()).toMatchObject([
      {
        current_value: 95,
        message: 'Elevated latency in cluster eu: 95.0ms',
        timestamp: 1_700_000_000,
      },
    ])
    check({ avg_latency_ms: 90 })
    expect(ids()).toEqual([])
  })

  it('can resolve however close the limit is to the best value', () => {
    const { check, ids } = scene({
      thresholds: {
        ...ALERT_PRESETS.default,
        health_score: { warning: 95, error: 60, critical: 40 },
      },
    })
    check({ health_score: 94 })
    check({ health_score: 97 })
    expect(ids()).toEqual(['eu_health_score_warning'])
    check({ health_score: 98 })
    expect(ids()).toEqual([])
  })

  it('take the place of one another when the band changes, and say so', async () => {
    const { env, alerts, check, events, ids } = scene()
    check({ avg_latency_ms: 120 })
    check({ avg_latency_ms: 600 })
    check({ avg_latency_ms: 950 })
    check({ avg_latency_ms: 460 })
    expect(ids()).toEqual(['eu_avg_latency_ms_error'])
    check({ avg_latency_ms: 440 })
    expect(ids()).toEqual(['eu_avg_latency_ms_warning'])
    expect(
      alerts.history().map(({ state, replaces, replaced_by }) => [state, replaces, replaced_by]),
    ).toEqual([
      ['resolved', undefined, 'eu_avg_latency_ms_error'],
      ['resolved', 'eu_avg_latency_ms_warning', 'eu_avg_latency_ms_warning'],
      ['firing', 'eu_avg_latency_ms_error', undefined],
    ])
    await env.advance(1)
    expect(events).toEqual([
      'fired eu_avg_latency_ms_warning',
      'resolved eu_avg_latency_ms_warning',
      'fired eu_avg_latency_ms_error',
      'resolved eu_avg_latency_ms_error',
      'fired eu_avg_latency_ms_warning',
    ])
  })

  it('come back after an acknowledgement when it gets worse, not when it gets better', () => {
    const { alerts, check, ids, watch } = scene()
    check({ avg_latency_ms: 600 })
    watch.acknowledge('eu_avg_latency_ms_error', 'ada')
    check({ avg_latency_ms: 120 })
    expect(ids()).toEqual([])
    expect(alerts.history().slice(-1)).toMatchObject([
      { severity: 'warning', state: 'acknowledged', acknowledged_by: 'ada' },
    ])
    check({ avg_latency_ms: 1500 })
    expect(ids()).toEqual(['eu_avg_latency_ms_critical'])
  })

  it('keep who acknowledged first when it is done twice', async () => {
    const { env, watch, alerts, check, events } = scene()
    check({ avg_latency_ms: 120 })
    watch.acknowledge('eu_avg_latency_ms_warning', 'ada')
    const first = [watch.list(), alerts.live()]
    await env.advance(5_000)
    watch.acknowledge('eu_avg_latency_ms_warning', 'bob')
    expect([watch.list(), alerts.live()]).toEqual(first)
    await env.advance(1)
    expect(events).toEqual([
      'fired eu_avg_latency_ms_warning',
      'acknowledged eu_avg_latency_ms_warning',
    ])
  })

  it('are logged once each, at the level of their severity', () => {
    const { lines, check } = scene()
    check({ avg_latency_ms: 120 }, 3)
    check({ health_score: 10 })
    expect(lines).toEqual([
      'warn ALERT [WARNING]: Elevated latency in cluster eu: 120.0ms',
      'critical ALERT [CRITICAL]: Critical health score in cluster eu: 10.0',
    ])
  })

  it('are kept in a history of the latest thousand, newest last', () => {
    const { alerts, check } = scene()
    for (let i = 0; i < 1_010; i++) {
      check({ avg_latency_ms: 100 + i / 10 })
      check({ avg_latency_ms: 1 })
    }
    const history = alerts.history()
    expect(history).toHaveLength(1_000)
    expect(history.at(0)?.current_value).toBe(101)
    expect(history.slice(-2).map(({ current_value }) => current_value)).toEqual([200.8, 200.9])
  })
})

describe('the alert of a problem', () => {
  const problem = {
    ...{ id: 'queue_full-1-1', code: 'queue_full', severity: 'warning', nodes: ['a'] },
    ...{ summary: 'It is full.', remedy: 'Empty it.', until: null, acknowledged: null },
  } as unknown as Problem

  it('follows its severity, its acknowledgement and its end', async () => {
    const { alerts, env, events } = scene()
    const show = (more: Partial<Problem>) => alerts.showProblem({ ...problem, ...more }, 'eu')
    show({})
    expect(alerts.active()).toMatchObject([
      { metric_name: 'queue_full', node_id: 'a', message: 'It is full. Empty it.' },
    ])
    for (const _again of [1, 2]) show({ acknowledged: { at: 1, by: 'ada' } })
    expect(alerts.active()).toEqual([])
    show({})
    show({ severity: 'critical' })
    show({ severity: 'critical', until: 2 })
    await env.advance(1)
    expect(events.map((event) => event.replace('problem:queue_full-1-1:', ''))).toEqual([
      ...['fired warning', 'acknowledged warning', 'fired warning', 'resolved warning'],
      ...['fired critical', 'resolved critical'],
    ])
  })

  it('is left out for information, and where a threshold has its own', () => {
    const { alerts } = scene()
    alerts.showProblem({ ...problem, severity: 'info' }, 'eu')
    alerts.showProblem({ ...problem, code: 'alert_active' }, 'eu')
    expect(alerts.history()).toEqual([])
  })
})

describe('alert subscribers', () => {
  it('are never called within a check, and a slow or failing one holds up nobody', async () => {
    const { env, alerts, check, events, lines } = scene()
    const calls = { stuck: 0, broken: 0 }
    alerts.subscribe('stuck', () => {
      calls.stuck++
      return new Promise(() => {})
    })
    alerts.subscribe('broken', () => {
      calls.broken++
      throw new Error('no')
    })
    check({ avg_latency_ms: 120 })
    expect(events).toEqual([])
    await env.advance(1)
    for (let i = 0; i < 600; i++) {
      check({ avg_latency_ms: 1 })
      check({ avg_latency_ms: 120 })
    }
    await env.advance(1)
    expect(events).toHaveLength(1_001)
    expect(calls).toEqual({ stuck: 1, broken: 1_001 })
    expect(lines).toContain(
      'error Alert subscriber broken failed on eu_avg_latency_ms_warning; the next event is tried',
    )
  })

  it('hear nothing after they stopped', async () => {
    const { env, alerts, check } = scene()
    const heard: AlertEvent[] = []
    const stop = alerts.subscribe('brief', (event) => void heard.push(event))
    check({ avg_latency_ms: 120 })
    stop()
    alerts.stop()
    expect(env.pendingTimers).toBe(0)
    await env.advance(1)
    expect(heard).toEqual([])
  })
})
