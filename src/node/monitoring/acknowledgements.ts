/**
 * Preserves the acknowledgements of threshold alerts across restarts, for as long as each alert
 * lasts. The alert of a problem takes its acknowledgement from the problem, which is stored with
 * it.
 */
import type { Cancel, Env } from '../../base/index.ts'
import { intactEntries, type StateStorage } from '../../storage/index.ts'
import {
  type Acknowledged,
  type AlertEvent,
  type Alerts,
  problemOfAlert,
} from '../../telemetry/index.ts'

export interface AcknowledgementsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly alerts: Pick<Alerts, 'remember' | 'subscribe'>
  readonly keys: StateStorage['keys']
}

const NAMESPACE = 'alerts.acknowledged'
/**
 * How long acknowledgements are remembered after a restart. A cause that persists will have fired
 * again by then, even one that is measured over minutes.
 */
export const REMEMBERED_MS = 600_000

/**
 * Resolves with a function that stops storing acknowledgements. Rejects with `StorageError` if the
 * stored ones cannot be read.
 */
export async function keepAcknowledgements({
  alerts,
  env: { clock, log, timers },
  keys,
}: AcknowledgementsDeps): Promise<Cancel> {
  const found = await intactEntries<Acknowledged>(
    keys,
    NAMESPACE,
    clock.wall() * 1000,
    log.scope('core.persistence'),
  )
  alerts.remember(
    found.map(({ value }) => value),
    REMEMBERED_MS,
  )
  /** Alerts from earlier runs that have not fired again. */
  const earlier = new Set(found.map(({ key }) => key))

  async function follow({ alert, type }: AlertEvent): Promise<void> {
    const {
      acknowledged_at = null,
      acknowledged_by = null,
      acknowledged_note: note,
      alert_id: id,
      cluster_id,
      metric_name,
      severity,
    } = alert
    if (problemOfAlert(id) !== undefined) return
    if (type === 'acknowledged') {
      earlier.delete(id)
      const acknowledged: Acknowledged = {
        cluster_id,
        metric_name,
        severity,
        acknowledged_at,
        acknowledged_by,
        ...(note !== undefined && { acknowledged_note: note }),
      }
      await keys.put(NAMESPACE, id, JSON.stringify(acknowledged), null)
    } else if (type === 'fired' || acknowledged_at !== null) await keys.remove(NAMESPACE, id)
  }

  async function forget(): Promise<void> {
    // An entry that cannot be removed now is removed after the next start.
    for (const id of earlier) await keys.remove(NAMESPACE, id).catch(() => false)
  }

  const stops = [
    alerts.subscribe('storage', follow),
    timers.after(REMEMBERED_MS, () => void forget()),
  ]
  return () => {
    for (const stop of stops) stop()
  }
}
