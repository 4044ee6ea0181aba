/**
 * Implements `cache_wait`, which replies when an entry has a value, or a newer value than the
 * caller knows.
 *
 * While a caller is waiting, the node polls the entry for changes several times a second. Each poll
 * costs one lookup in memory, and reads and writes have no extra cost.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import { float } from '../../../core/wire/index.ts'
import type { CacheKey } from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { type Levels, ORDINARY } from '../levels.ts'
import type { OtherCopies } from '../others.ts'

export interface CacheWaitingDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly copies: Pick<Copies, 'stamp'>
  readonly levels: Pick<Levels, 'find'>
  readonly others: () => Pick<OtherCopies, 'changedAt'> | undefined
}

/** The longest wait, because a request between nodes must not stay open for ever. */
const WAIT_SECONDS_MAX = 20
const POLL_MS = 50

export function waitingFunction({
  copies,
  env: { clock, timers },
  levels,
  others,
}: CacheWaitingDeps): SystemFunction {
  /** One check for each waiting caller. A check returns true when that caller's wait has ended. */
  const looks = new Set<() => boolean>()
  let cancel: Cancel | undefined

  function lookAgain(): void {
    for (const look of looks) if (look()) looks.delete(look)
    if (looks.size > 0) return
    cancel?.()
    cancel = undefined
  }

  /** Returns when an entry last changed, as far as this node knows. */
  function changedAt(key: CacheKey): number {
    return Math.max(copies.stamp(keyText(key))?.writtenAt ?? 0, others()?.changedAt(key) ?? 0)
  }

  function change(
    key: CacheKey,
    before: number,
    untilMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    return new Promise((resolve) => {
      looks.add(() => {
        const isOver = changedAt(key) !== before || clock.monotonic() >= untilMs || signal.aborted
        if (isOver) resolve()
        return isOver
      })
      cancel ??= timers.every(POLL_MS, lookAgain)
    })
  }

  async function wait(
    call: Call,
    text: string,
    after: number | null,
    seconds: number,
  ): Promise<unknown> {
    const key = cacheKeyOf(text)
    const untilMs = clock.monotonic() + Math.min(Math.max(0, seconds), WAIT_SECONDS_MAX) * 1000
    for (;;) {
      // Take the time before the lookup, because a value may be written while the lookup runs.
      const before = changedAt(key)
      const copy = (await levels.find(key, ORDINARY))?.copy
      const isNews = copy?.value !== undefined && (after === null || copy.writtenAt > after)
      if (isNews) return { found: true, value: copy.value, written_at: float(copy.writtenAt) }
      if (clock.monotonic() >= untilMs || call.signal.aborted) {
        return {
          found: false,
          value: null,
          written_at: copy === undefined ? null : float(copy.writtenAt),
        }
      }
      await change(key, before, untilMs, call.signal)
    }
  }

  return {
    name: 'cache_wait',
    run: wait,
    options: {
      withCall: true,
      params: {
        key: { type: 'str', doc: 'such as prices:fig' },
        after: {
          type: 'float | None',
          default: null,
          doc: 'written_at of the value that is known; null: any value will do',
        },
        seconds: {
          type: 'float',
          default: WAIT_SECONDS_MAX,
          doc: `how long to wait, at most ${WAIT_SECONDS_MAX}`,
        },
      },
      returns: 'dict',
      doc: { summary: 'Waits until an entry of the cache has a value, or a later one.' },
    },
  }
}
