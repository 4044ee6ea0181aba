import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import { createMemoryData, openMemoryStorage } from '../../storage/index.ts'
import { ALERT_PRESETS, Alerts } from '../../telemetry/index.ts'
import { keepAcknowledgements } from './acknowledgements.ts'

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
      stored: () => openMemoryStorage(data).keys.page('alerts.acknowledged', '', 10, 0),
      async start() {
        const alerts = new Alerts(env, { thresholds })
        await keepAcknowledgements({ env, alerts, keys: openMemoryStorage(data).keys })
        /** Measures a latency and returns the active alerts. */
        async function measure(avg_latency_ms: number): Promise<string[]> {
          alerts.check({ cluster_id: 'eu', avg_latency_ms })
          await env.advance(1_000)
          return alerts.active().map(({ alert_id }) => alert_id)
        }
        return { alerts, measure }
      },
    }
  }

  it('stays acknowledged after a restart while its cause lasts, and is active again when the cause returns', async () => {
    const { start } = createNode()
    const first = await start()
    expect(await first.measure(2)).toEqual([WARNING])
    first.alerts.acknowledge(WARNING, 'ada')
    expect(await first.measure(2)).toEqual([])
    for (const _restart of [1, 2]) {
      const { alerts, measure } = await start()
      expect(await measure(2)).toEqual([])
      expect(alerts.history()).toMatchObject([{ state: 'acknowledged', acknowledged_by: 'ada' }])
    }
    const last = await start()
    await last.measure(2)
    await last.measure(0.5)
    expect(await last.measure(2)).toEqual([WARNING])
    expect(await (await start()).measure(2)).toEqual([WARNING])
  })

  it('is not stored if it stands for a problem, because the problem is stored', async () => {
    const { start, stored } = createNode()
    const { alerts, measure } = await start()
    const alert_id = 'problem:queue_full-1:warning'
    const about = { metric_name: 'queue_full', cluster_id: 'eu', node_id: null, message: 'full' }
    alerts.raise({ alert_id, severity: 'warning', ...about })
    await measure(2)
    for (const id of [alert_id, WARNING]) alerts.acknowledge(id, 'ada')
    await measure(2)
    expect(await stored()).toMatchObject([{ key: WARNING }])
  })

  it('is active again if it got worse in the meantime, or if its cause was absent for a long time', async () => {
    const { env, start } = createNode()
    const first = await start()
    await first.measure(2)
    first.alerts.acknowledge(WARNING, 'ada')
    await env.advance(1_000)
    expect(await (await start()).measure(600)).toEqual([ERROR])
    const later = await start()
    await env.advance(600_000)
    expect(await later.measure(2)).toEqual([WARNING])
    expect(await (await start()).measure(2)).toEqual([WARNING])
  })
})
