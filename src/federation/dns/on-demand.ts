/**
 * The DNS system of a node. It loads running-dns.ts when a service is first registered or looked
 * up, or at the start if the node has a gateway or stored services.
 */

import type { System, SystemHost } from '../../cluster/contract/index.ts'
import { OnDemand } from '../../core/base/index.ts'
import { loadNow } from '../../core/platform/load-now.ts'
import { requestFunction } from '../../core/rpc/index.ts'
import type { DnsCommands } from './functions.ts'
import type { DnsSnapshot } from './metrics.ts'
import type { NodeServices } from './node-services.ts'
import { GATEWAY_CAPABILITY } from './page.ts'

/** The namespace of the stored services. */
const NAMESPACE = 'mpreg:services'

const SUMMARIES: Readonly<Record<keyof DnsCommands, string>> = {
  dns_register: 'Registers a service: a server with a name, in the fabric or beside it.',
  dns_unregister: 'Removes a service that was registered at this node.',
  dns_list: 'Services of the fabric, page by page.',
  dns_describe: 'The same as dns_list.',
}

export function dnsOnDemand(host: SystemHost): System<NodeServices, DnsSnapshot> {
  const { env, settings } = host
  const running = new OnDemand(() =>
    loadNow<typeof import('./running-dns.ts')>('./running-dns.ts', import.meta.url, () =>
      require('./running-dns.ts'),
    ).createRunningDns(host, NAMESPACE),
  )
  if (settings.dnsGatewayEnabled) running.get()
  const listed = () => running.ifCreated?.registry.list() ?? []
  const offered = () => running.ifCreated?.registry.offers() ?? []
  let isTakenOut = false
  return {
    api: { register: (service) => running.get().services.register(service), list: listed },
    functions: Object.entries(SUMMARIES).map(([name, summary]) =>
      requestFunction(name, summary, (request, call) =>
        running.get().commands[name as keyof DnsCommands](request, call),
      ),
    ),
    offers: { services: offered },
    paths: { dns: () => running.ifCreated?.status() ?? { enabled: false } },
    capabilities: () => (settings.dnsGatewayEnabled ? [GATEWAY_CAPABILITY] : []),
    takeOut: (isOut) => (isTakenOut = isOut),
    rows: (type, isOfFabric) => running.get().rows(type, { isOfFabric, isTakenOut }),
    async restore() {
      const stored = (await host.storage()?.keys.list(NAMESPACE, '', env.clock.wall() * 1000)) ?? []
      if (stored.length > 0) running.get().registry.restore(stored)
    },
    join(fabric) {
      running.whenCreated((dns) => dns.join(fabric))
      return { explanations: { service: (name) => running.get().explain(fabric, name) } }
    },
    start: async () => running.ifCreated?.start(),
    stop: async () => running.ifCreated?.stop(),
    snapshot() {
      const announced = offered().length
      return {
        services: { announced, unhealthy: listed().length - announced },
        gateway: running.ifCreated?.gatewayCounts(),
      }
    },
    facts: () => ({
      unhealthy_services: listed().flatMap(({ service: { name, namespace, port }, trouble }) =>
        trouble === undefined ? [] : [{ name, namespace, port, ...trouble }],
      ),
    }),
  }
}
