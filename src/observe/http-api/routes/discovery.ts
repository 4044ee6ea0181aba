import type { MonitorContext } from '../context.ts'
import type { MonitorRoute } from '../route.ts'
import { answer, get } from './answer.ts'

const ABSENT = { enabled: false } as const

export function discoveryRoutes(context: MonitorContext): MonitorRoute[] {
  const { views } = context
  return [
    get('/discovery/summary', 'Exported service summaries, and when they were exported', () =>
      answer(context, { summary_export: views.discoverySummary?.() ?? ABSENT }),
    ),
    get('/discovery/cache', 'Size of the resolver and of its summary cache', () =>
      answer(context, views.discoveryCache?.() ?? { resolver_cache: ABSENT }),
    ),
    get('/discovery/policy', 'Namespace rules, their changes, and refused queries', () =>
      answer(context, { policy: views.discoveryPolicy?.() ?? ABSENT }),
    ),
    get('/discovery/lag', 'Age of the last received change and of the last export', () =>
      answer(context, { lag: views.discoveryLag?.() ?? { resolver_enabled: false } }),
    ),
  ]
}

export function dnsRoutes(context: MonitorContext): MonitorRoute[] {
  return [
    get('/dns/metrics', 'The DNS gateway and its counters', () =>
      answer(context, { dns_gateway: context.views.dns?.() ?? ABSENT }),
    ),
  ]
}
