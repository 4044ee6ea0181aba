import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { ALERT_PRESETS } from '../../../core/telemetry/index.ts'
import { createMemoryData, openMemoryStorage } from '../../../jobs/storage/index.ts'
import { Alerts } from '../../../observe/diagnosis/alerts/alerts.ts'
import { Notifier } from '../../../observe/diagnosis/alerts/notifier.ts'
import { ThresholdWatch } from '../../../observe/diagnosis/alerts/threshold-watch.ts'
import { keepAcknowledgements, keepIncidents } from './kept-alerts.ts'

const thresholds = {
  ...ALERT_PRESETS.default,
  avg_latency_ms: { warning: 1, error: 500, critical: 1000 },
}
const WARNING = 'eu_avg_latency_ms_warning'
const ERROR = 'eu_avg_latency_ms_error'

describe('an acknowledged alert', () => {
  /** Creates a node that can be started several times on the same storage. */
  function createNode() {
    const env = createVirtualEnv({ seed: 1 })
    const data = createMemoryData()
    return {
      env,
      async start() {
        const watch = new ThresholdWatch(env, { thresholds })
        await keepAcknowledgements(env, watch, openMemoryStorage(data).keys)
        /** Measures a latency and returns the active alerts. */
        async function measure(avg_latency_ms: number): Promise<string[]> {
          watch.check({ cluster_id: 'eu', avg_latency_ms })
          await env.advance(1_000)
          return watch
            .list()
            .flatMap(({ acknowledged, alert_id }) => (acknowledged ? [] : alert_id))
        }
        return { watch, measure }
      },
    }
  }

  it('stays acknowledged after a restart while its cause lasts, and is active again when the cause returns', async () => {
    const { start } = createNode()
    const first = await start()
    expect(await first.measure(2)).toEqual([WARNING])
    first.watch.acknowledge(WARNING, 'ada')
    expect(await first.measure(2)).toEqual([])
    for (const _restart of [1, 2]) {
      const { watch, measure } = await start()
      expect(await measure(2)).toEqual([])
      expect(watch.list()).toMatchObject([{ acknowledged: { by: 'ada' } }])
    }
    const last = await start()
    await last.measure(2)
    await last.measure(0.5)
    expect(await last.measure(2)).toEqual([WARNING])
    expect(await (await start()).measure(2)).toEqual([WARNING])
  })

  it('is active again if it got worse in the meantime, or if its cause was absent for a long time', async () => {
    const { env, start } = createNode()
    const first = await start()
    await first.measure(2)
    first.watch.acknowledge(WARNING, 'ada')
    await env.advance(1_000)
    expect(await (await start()).measure(600)).toEqual([ERROR])
    const later = await start()
    await env.advance(600_001)
    expect(await later.measure(2)).toEqual([WARNING])
    expect(await (await start()).measure(2)).toEqual([WARNING])
  })
})

it('an incident is resolved exactly once after a restart if its cause ended in the meantime', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const data = createMemoryData()
  const actions: string[] = []
  const pagerduty = {
    keepsIncidents: true,
    send: async ({ action, alert }: { action: string; alert: { alert_id: string } }) => {
      actions.push(`${action} ${alert.alert_id}`)
      return { success: true, code: 202, message: null, retriable: false }
    },
  }
  const channel = { channel_id: 'pager', backend: 'pagerduty', config: {}, enabled: true } as const
  const rule = { rule_id: 'all', name: 'all', conditions: {}, enabled: true, priority: 1 }
  const run = async (latencyMs: number) => {
    const alerts = new Alerts(env)
    const watch = new ThresholdWatch(env, { thresholds: ALERT_PRESETS.production })
    watch.observe((key, now) => alerts.show(key, now))
    const notifier = new Notifier(env, { pagerduty }, {
      ...{ channels: [{ ...channel, min_severity: 'info', rate_limit_per_minute: 10 }] },
      ...{ routing_rules: [{ ...rule, target_channels: ['pager'], escalation_policy_id: null }] },
    } as never)
    await keepIncidents(env, notifier, openMemoryStorage(data).keys)
    alerts.subscribe('notifier', (event) => notifier.handle(event))
    watch.check({ cluster_id: 'eu', avg_latency_ms: latencyMs })
    await env.advance(700_000)
    notifier.stop()
    return actions.splice(0)
  }
  const [opened = ''] = await run(60_000)
  expect(opened).toMatch(/^trigger eu_avg_latency_ms/)
  expect(await run(60_000)).toEqual([opened])
  expect(await run(1)).toEqual([opened.replace('trigger', 'resolve')])
  expect(await run(1)).toEqual([])
})
