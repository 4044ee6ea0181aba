/**
 * The doctor rule for services. It reports a service that fails its health check and therefore
 * cannot be found.
 */
import {
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  rule,
  shellCommand,
  subjects,
} from '../../core/telemetry/index.ts'
import { dottedName } from './names.ts'

const { listOf, number, optional, record, text, time } = factsOf

const serviceTrouble = record({
  name: text,
  namespace: text,
  port: number,
  since: time,
  reason: text,
})
/** @internal */
export type ServiceTrouble = FactsOf<typeof serviceTrouble>

const dnsFacts = record({
  /** The node's services that are not announced because they are unhealthy. */
  unhealthy_services: optional(listOf(serviceTrouble)),
})
export type DnsFacts = FactsOf<typeof dnsFacts>

export const dnsDoctor = doctorOf(dnsFacts, [
  rule({
    code: 'service_unhealthy',
    find: ({ nodes }: Examination<DnsFacts>) =>
      nodes.flatMap(({ node_id: node, unhealthy_services: services = [] }) =>
        services.map((service) => ({ ...service, node, service: dottedName(service) })),
      ),
    severity: 'warning',
    subject: ({ port, service }) => `${service}:${port}`,
    since: ({ since }) => since,
    summary: ({ node, port, reason, service }) =>
      `Service ${service} on node ${node}, port ${port}, is not announced: ${reason}.`,
    subjects: ({ node }) => [subjects.node(node)],
    evidence: [],
    remedy: 'Start its server again, or look into its log. It is announced as soon as it answers.',
    command: ({ service }) => shellCommand('mpreg explain service', service),
  }),
])
