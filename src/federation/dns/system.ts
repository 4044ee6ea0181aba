/** The node system for named services and the DNS gateway that answers for them. */

import type { ChangesOf, SystemDefinition } from '../../cluster/contract/index.ts'
import { queryText } from '../../core/wire/index.ts'
import { dnsDoctor } from './doctor.ts'
import { type DnsSnapshot, dnsMetrics } from './metrics.ts'
import type { NodeServices } from './node-services.ts'
import { dnsOnDemand } from './on-demand.ts'
import { servicesPage } from './page.ts'

function serviceChange(done: string): ChangesOf {
  return ([request, fields]) => {
    const { name } = { ...(request as { name?: unknown }), ...(fields as { name?: unknown }) }
    return { what: `service ${queryText(name)}`, done }
  }
}

export const dnsSystem: SystemDefinition<NodeServices, DnsSnapshot> = {
  name: 'dns',
  settings: 'dns',
  logScopes: {
    dns: { component: 'services registered here, and the DNS gateway', aliases: ['dns.server'] },
  },
  metrics: dnsMetrics,
  // These calls concern this node's services, so they must not be forwarded to another node.
  functions: {
    dns_describe: 'where_it_arrives',
    dns_list: 'where_it_arrives',
    dns_register: 'where_it_arrives',
    dns_unregister: 'where_it_arrives',
  },
  changes: { dns_register: serviceChange('registered'), dns_unregister: serviceChange('removed') },
  explains: [
    {
      kind: 'service',
      subject: 'service',
      summary: 'Which nodes have a service, where it runs, and why it is not found.',
    },
  ],
  page: servicesPage,
  doctor: dnsDoctor,
  create: dnsOnDemand,
}
