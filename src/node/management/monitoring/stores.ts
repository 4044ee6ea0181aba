/**
 * Returns the size and the limit of each telemetry store. A store that exceeds its limit indicates
 * a leak.
 */

import type { StoreFigures } from '../../../observe/http-api/index.ts'
import type { NodeTelemetry } from '../../diagnosis/index.ts'

export function telemetryStores({
  alerts,
  monitor,
}: Pick<NodeTelemetry, 'alerts' | 'monitor'>): StoreFigures {
  const { history_points, history_points_max } = monitor.snapshot()
  const events = monitor.events.snapshot()
  const { history_max, history_size } = alerts.snapshot()
  const eventsMax = events.events_max + events.upkeep_events_max
  return {
    events: { entries: events.events, max: events.events_max },
    upkeep_events: { entries: events.upkeep_events, max: events.upkeep_events_max },
    // Each chain holds at least one of those same events and is one timeline, so the event limit
    // bounds both.
    chains: { entries: events.chains, max: eventsMax },
    timelines: { entries: events.chains, max: eventsMax },
    running_requests: { entries: events.active, max: events.active_max },
    history_points: { entries: history_points, max: history_points_max },
    alert_history: { entries: history_size, max: history_max },
  }
}
