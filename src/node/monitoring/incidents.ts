/**
 * Stores the incidents that alerts have opened in external services, so that they survive restarts.
 * Each one is resolved eventually, even if its node was down when the cause ended.
 */
import type { Env } from '../../base/index.ts'
import { intactEntries, type StateStorage } from '../../storage/index.ts'
import type { Incident, Notifier } from '../../telemetry/index.ts'
import { REMEMBERED_MS } from './acknowledgements.ts'

const NAMESPACE = 'alerts.incidents'

/** Rejects with `StorageError` if the stored incidents cannot be read. */
export async function keepIncidents(
  { clock, log }: Pick<Env, 'clock' | 'log'>,
  notifier: Pick<Notifier, 'incidents' | 'remember'>,
  keys: StateStorage['keys'],
): Promise<void> {
  const persistence = log.scope('core.persistence')
  const nowMs = clock.wall() * 1000
  const found = await intactEntries<Incident>(keys, NAMESPACE, nowMs, persistence)
  notifier.remember(
    found.map(({ value }) => value),
    REMEMBERED_MS,
  )
  notifier.incidents.observe((incident, isOpen) => {
    const key = `${incident.channel_id} ${incident.alert.alert_id}`
    const stored = isOpen
      ? keys.put(NAMESPACE, key, JSON.stringify(incident), null)
      : keys.remove(NAMESPACE, key)
    stored.catch((error) => persistence.error(`incident ${key} is not stored`, error))
  })
}
