/**
 * Limits logging to one line per key and interval, so that one misbehaving peer cannot flood the
 * log.
 *
 * The first line for a key is written. Further lines within the interval are only counted, and the
 * first line after it reports that count. The number of keys is bounded: the least recently used
 * one is dropped, which at worst lets one extra line through.
 *
 * @example
 * const oncePerPeer = logOncePer({ clock, intervalMs: 60_000 })
 * oncePerPeer.log(peerUrl, (more) => log.warn(`frame of ${peerUrl} refused: ${reason}${more}`))
 */
import type { Clock } from '../base/index.ts'

export interface OncePerOptions {
  readonly clock: Clock
  readonly intervalMs: number
  /** Maximum number of keys tracked. Defaults to 1000. */
  readonly keysMax?: number
}

export type OncePer = ReturnType<typeof logOncePer>

export function logOncePer({ clock, intervalMs, keysMax = 1000 }: OncePerOptions) {
  const heard = new Map<string, { writtenAtMs: number; suppressed: number }>()

  return {
    /**
     * Calls `write` unless the key was written within the interval. `more` is empty, or says how
     * many were suppressed before.
     */
    log(key: string, write: (more: string) => void) {
      const now = clock.monotonic()
      const last = heard.get(key)
      heard.delete(key)
      if (last !== undefined && now - last.writtenAtMs < intervalMs) {
        last.suppressed++
        heard.set(key, last)
        return
      }
      heard.set(key, { writtenAtMs: now, suppressed: 0 })
      if (heard.size > keysMax) heard.delete(heard.keys().next().value as string)
      write(
        last === undefined || last.suppressed === 0
          ? ''
          : ` (${last.suppressed} more since the last such line)`,
      )
    },
  }
}
