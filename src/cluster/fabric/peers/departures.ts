/**
 * Tracks the nodes that said goodbye. A departed process is not admitted again for a grace period,
 * so that it does not reconnect repeatedly while it shuts down. A new process at the same URL is
 * accepted immediately.
 *
 * The period starts when the goodbye is received and is measured on this node's monotonic clock, so
 * the sender's clock does not matter.
 */
import { type Clock, type LogScope, silentLog } from '../../../core/base/index.ts'
import type { GoodbyeReason } from '../../../core/wire/index.ts'
import { DEPARTURES_MAX } from './constants.ts'

export interface Departure {
  readonly node_url: string
  /** The instance id of the departed process, or an empty string if the goodbye had none. */
  readonly instance_id: string
  readonly cluster_id: string
  readonly reason: GoodbyeReason
  /** When the goodbye was received, in Unix seconds. */
  readonly departed_at: number
}

export interface DepartureView extends Departure {
  readonly expires_in_seconds: number
}

export type Departures = ReturnType<typeof createDepartures>

export function createDepartures(clock: Clock, graceSeconds: number, log: LogScope = silentLog) {
  const graceMs = graceSeconds * 1000
  /** All records are kept equally long, so insertion order is also expiry order. */
  const records = new Map<string, Departure & { readonly expiresAtMs: number }>()
  /**
   * `superseded_total` counts records dropped because a new process took over the URL.
   * `forgotten_total` counts those dropped because there were too many.
   */
  const counters = { recorded_total: 0, expired_total: 0, superseded_total: 0, forgotten_total: 0 }

  /** Drops expired records. */
  function prune(): void {
    const now = clock.monotonic()
    for (const [url, { expiresAtMs }] of records) {
      if (now < expiresAtMs) return
      expire(url)
    }
  }

  function expire(url: string): void {
    records.delete(url)
    counters.expired_total++
    if (log.debugOn) log.debug(`departure expired peer=${url}`)
  }

  return {
    /** Records a departure. Returns false if the grace period is 0, which disables recording. */
    record(departure: Omit<Departure, 'departed_at'>): boolean {
      if (graceMs <= 0) return false
      prune()
      records.delete(departure.node_url)
      records.set(departure.node_url, {
        ...departure,
        departed_at: clock.wall(),
        expiresAtMs: clock.monotonic() + graceMs,
      })
      counters.recorded_total++
      if (records.size > DEPARTURES_MAX) {
        records.delete(records.keys().next().value as string)
        counters.forgotten_total++
      }
      return true
    },

    /**
     * Returns true if the process is within its grace period. If `instanceId` names a different
     * process, the record is dropped. An unknown instance id on either side counts as the same
     * process.
     */
    isDeparted(nodeUrl: string, instanceId = ''): boolean {
      const record = records.get(nodeUrl)
      if (record === undefined) return false
      if (clock.monotonic() >= record.expiresAtMs) {
        expire(nodeUrl)
        return false
      }
      if (instanceId !== '' && record.instance_id !== '' && instanceId !== record.instance_id) {
        records.delete(nodeUrl)
        counters.superseded_total++
        if (log.debugOn)
          log.debug(`departure dropped peer=${nodeUrl} reason=new_instance instance=${instanceId}`)
        return false
      }
      return true
    },

    prune,

    list(): DepartureView[] {
      const now = clock.monotonic()
      return [...records.values()]
        .filter(({ expiresAtMs }) => now < expiresAtMs)
        .map(({ expiresAtMs, ...departure }) => ({
          ...departure,
          expires_in_seconds: (expiresAtMs - now) / 1000,
        }))
    },

    snapshot: () => ({ remembered: records.size, ...counters }),
  }
}
