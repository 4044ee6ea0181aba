import type { SettingsInput } from '../../../../src/node/app/index.ts'
import { bridgedTo } from '../../../../src/testing.ts'
import { type Instance, type System, serviceNamed } from './system.ts'

/**
 * Returns what tells an instance from the others, and the channel that all of them have. All other
 * settings keep their defaults.
 */
export function settingsOf(
  system: System,
  { name, release, service }: Instance,
  pagerUrl: string,
): SettingsInput {
  const { cluster } = serviceNamed(system, service)
  const others = [...new Set(system.services.map((one) => one.cluster))].filter(
    (other) => other !== cluster,
  )
  const clusterSettings = others.length > 0 ? bridgedTo(cluster, others) : { clusterId: cluster }
  const alerting = {
    channels: [{ channelId: 'pager', backend: 'webhook', config: { webhook_url: pagerUrl } }],
    routingRules: [{ ruleId: 'all', targetChannels: ['pager'] }],
  } as const
  return { name, service, release, alerting, ...clusterSettings }
}
