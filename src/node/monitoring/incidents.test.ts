import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import { createMemoryData, openMemoryStorage } from '../../storage/index.ts'
import { ALERT_PRESETS, Alerts, Notifier } from '../../telemetry/index.ts'
import { keepIncidents } from './incidents.ts'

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
    const alerts = new Alerts(env, { thresholds: ALERT_PRESETS.default })
    const notifier = new Notifier(env, { pagerduty }, {
      ...{ channels: [{ ...channel, min_severity: 'info', rate_limit_per_minute: 10 }] },
      ...{ routing_rules: [{ ...rule, target_channels: ['pager'], escalation_policy_id: null }] },
    } as never)
    await keepIncidents(env, notifier, openMemoryStorage(data).keys)
    alerts.subscribe('notifier', (event) => notifier.handle(event))
    alerts.check({ cluster_id: 'eu', avg_latency_ms: latencyMs })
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
