/** Metrics for this node's services and for the queries that its DNS gateway has answered. */
import { counterBy, gaugeBy, type MetricSection } from '../../core/telemetry/index.ts'
import type { Gateway } from './gateway.ts'

export interface DnsSnapshot {
  readonly services: { readonly announced: number; readonly unhealthy: number }
  /** The gateway's counters, or undefined if this node has no gateway. */
  readonly gateway: Gateway['counts'] | undefined
}

export const dnsMetrics: readonly MetricSection<DnsSnapshot>[] = [
  {
    title: 'Services and DNS',
    metrics: [
      gaugeBy(
        'state',
        'services_registered',
        'Services registered at this node, by state.',
        ({ services }) => services,
      ),
      counterBy(
        'transport',
        'dns_questions',
        'Queries that the DNS gateway received, by transport.',
        ({ gateway }) => ({ udp: gateway?.udp, tcp: gateway?.tcp }),
      ),
      counterBy(
        'code',
        'dns_answers',
        'Answers of the DNS gateway, by response code.',
        ({ gateway }) =>
          gateway &&
          Object.entries(gateway.byCode).map(([code, count]) => [code.toLowerCase(), count]),
      ),
    ],
  },
]
