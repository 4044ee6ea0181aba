/** Combines the health of the links into that of the transport as a whole. */
import type { TransportHealthSnapshot } from '../../wire/index.ts'
import type { SystemFacts } from './overall-health.ts'

/**
 * Averages the endpoints, weighted by their operations in the last hour. If no endpoint had
 * operations, the transport counts as present and healthy.
 */
export function transportFacts(
  snapshots: Readonly<Record<string, TransportHealthSnapshot>>,
): SystemFacts {
  let operations = 0
  let errors = 0
  let latency = 0
  for (const each of Object.values(snapshots)) {
    operations += each.total_operations_last_hour
    errors += each.error_rate_percent * each.total_operations_last_hour
    latency += each.average_response_time_ms * each.total_operations_last_hour
  }
  return operations === 0
    ? { error_rate_percent: 0, latency_ms: 0 }
    : { error_rate_percent: errors / operations, latency_ms: latency / operations }
}
