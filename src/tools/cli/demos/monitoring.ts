import { memberAt } from '../../../core/base/index.ts'
import { MonitorClient } from '../monitoring/client.ts'
import type { Stage } from './stage.ts'

export async function showMonitoring(stage: Stage): Promise<void> {
  const node = await stage.node({ monitoringEnabled: true }, (own) =>
    own.register('add', (a: number, b: number) => a + b),
  )
  const client = await stage.client(node)
  for (let n = 0; n < 10; n++) await client.call('add', n, 1)
  const monitoring = new MonitorClient({ url: node.monitoringUrl ?? '', timeoutMs: 10_000 })
  const health = async () =>
    memberAt(
      (await monitoring.getJson('/health/summary')).body,
      'health_summary',
      'overall',
      'status',
    )
  stage.shows(
    '/health/summary',
    await stage.until('a healthy node', health, (status) => status === 'healthy'),
    'healthy',
  )
  const readiness = await monitoring.getJson('/readyz')
  stage.shows('/readyz', readiness.status, 200)
  const explained = await monitoring.getJson('/explain/function?name=ad')
  stage.shows(
    '/explain/function?name=ad',
    memberAt(explained.body, 'explanation', 'verdict'),
    'unknown',
  )
}
