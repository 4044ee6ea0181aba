import { memberAt } from '../../../core/base/index.ts'
import { resolveDns } from '../../../federation/dns/index.ts'
import { MonitorClient } from '../monitoring/client.ts'
import type { Stage } from './stage.ts'

export async function showDns(stage: Stage): Promise<void> {
  const node = await stage.node({ dnsGatewayEnabled: true, monitoringEnabled: true })
  const client = await stage.client(node)
  await client.callWith(
    { kwargs: { name: 'feed', namespace: 'market', port: 9000, targets: ['10.0.1.7'] } },
    'dns_register',
  )
  const monitoring = new MonitorClient({ url: node.monitoringUrl ?? '', timeoutMs: 10_000 })
  const port = Number(
    memberAt((await monitoring.getJson('/dns/metrics')).body, 'dns_gateway', 'udp_port'),
  )
  const ask = async () =>
    (await resolveDns('_svc._tcp.feed.market.mpreg', 'SRV', { host: '127.0.0.1', port })).answers
  const [answer] = await stage.until(
    'the name of the service',
    ask,
    (answers) => answers.length > 0,
  )
  stage.shows('dig SRV _svc._tcp.feed.market.mpreg', answer?.rdata, '0 0 9000 10.0.1.7.')
}
