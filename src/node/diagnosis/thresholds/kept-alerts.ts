/** Stores what alerts need in order to continue where they were after the node restarts. */
import type { Env } from '../../../core/base/index.ts'
import { intactEntries, type StateStorage } from '../../../core/storage/index.ts'
import type { Alert } from '../../../core/wire/index.ts'
import type { Incident, Notifier, ThresholdWatch } from '../../../observe/diagnosis/index.ts'

const INCIDENTS = 'alerts.incidents'
const ACKNOWLEDGED = 'alerts.acknowledged'
/**
 * A cause that persists has been found again this long after a restart, even one that is measured
 * over minutes.
 */
const REMEMBERED_MS = 600_000

type Acknowledged = Pick<Alert, 'acknowledged_note' | 'cluster_id' | 'metric_name' | 'severity'> & {
  readonly acknowledged_at: number
  readonly acknowledged_by: string
}

/**
 * Stores the acknowledgements of crossed thresholds, which need not be listed as problems. Rejects
 * with `StorageError` if the stored ones cannot be read.
 */
export async function keepAcknowledgements(
  { clock, log }: Pick<Env, 'clock' | 'log'>,
  thresholds: Pick<ThresholdWatch, 'observe' | 'remember'>,
  keys: StateStorage['keys'],
): Promise<void> {
  const persistence = log.scope('core.persistence')
  const failed = (error: unknown) => persistence.error('an acknowledgement is not stored', error)
  const nowMs = clock.wall() * 1000
  const found = await intactEntries<Acknowledged>(keys, ACKNOWLEDGED, nowMs, persistence)
  for (const { key, value } of found) {
    const { acknowledged_at: at, acknowledged_by: by, acknowledged_note: note, severity } = value
    const acknowledged = { at, by, ...(note !== undefined && { note }) }
    thresholds.remember(value.metric_name, { severity, acknowledged }, REMEMBERED_MS)
    // The entry expires unless its threshold is crossed again.
    await keys.put(ACKNOWLEDGED, key, JSON.stringify(value), nowMs + REMEMBERED_MS).catch(failed)
  }
  thresholds.observe((_key, now, before) => {
    const [was, is] = [before, now].map((one) => one?.acknowledged && one.alert_id)
    if (was === is) return
    if (was !== undefined) keys.remove(ACKNOWLEDGED, was).catch(failed)
    if (now?.acknowledged === undefined) return
    const { acknowledged, alert_id: id, cluster_id, metric, severity } = now
    const stored: Acknowledged = {
      cluster_id,
      metric_name: metric,
      severity,
      acknowledged_at: acknowledged.at,
      acknowledged_by: acknowledged.by,
      ...(acknowledged.note !== undefined && { acknowledged_note: acknowledged.note }),
    }
    keys.put(ACKNOWLEDGED, id, JSON.stringify(stored), null).catch(failed)
  })
}

/**
 * Stores the incidents that alerts have opened in external services, so that each is resolved even
 * if its node was down when the cause ended. Rejects with `StorageError` if the stored ones cannot
 * be read.
 */
export async function keepIncidents(
  { clock, log }: Pick<Env, 'clock' | 'log'>,
  notifier: Pick<Notifier, 'incidents' | 'remember'>,
  keys: StateStorage['keys'],
): Promise<void> {
  const persistence = log.scope('core.persistence')
  const nowMs = clock.wall() * 1000
  const found = await intactEntries<Incident>(keys, INCIDENTS, nowMs, persistence)
  notifier.remember(
    found.map(({ value }) => value),
    REMEMBERED_MS,
  )
  notifier.incidents.observe((incident, isOpen) => {
    const key = `${incident.channel_id} ${incident.alert.alert_id}`
    const stored = isOpen
      ? keys.put(INCIDENTS, key, JSON.stringify(incident), null)
      : keys.remove(INCIDENTS, key)
    stored.catch((error) => persistence.error(`incident ${key} is not stored`, error))
  })
}
