/** How long a loaded value may be used, and how long the absence of a value is remembered. */
import type { Clock } from '../../../core/base/index.ts'
import type { RawJson } from '../../../core/wire/index.ts'
import { ageSeconds, type Copy } from '../copies/copy.ts'

export interface Freshness {
  /** How long a value is fresh, or null if it never expires. */
  readonly ttlSeconds: number | null
  /** How long after `ttlSeconds` a stale value may still be used while it is being reloaded. */
  readonly staleSeconds: number
  readonly missSeconds: number
}

/**
 * The state of a copy. An `old` copy is stale but may be used while it is being reloaded. A
 * `useless` copy cannot be used at all.
 */
export type CopyState = 'fresh' | 'old' | 'useless'

/** The value text that records that a load found nothing. */
export const NONE_TEXT = 'null'

export function stateOf(
  copy: Copy,
  { missSeconds, staleSeconds, ttlSeconds }: Freshness,
  clock: Clock,
): CopyState {
  const age = ageSeconds(copy, clock)
  if (copy.value === undefined) return 'useless'
  if (copy.value.text === NONE_TEXT) return age < missSeconds ? 'fresh' : 'useless'
  if (ttlSeconds === null || age < ttlSeconds) return 'fresh'
  return age < ttlSeconds + staleSeconds ? 'old' : 'useless'
}

/** Returns a copy's value, or undefined if the entry was deleted or its load found nothing. */
export function loadedValue({ value }: Copy): RawJson | undefined {
  return value?.text === NONE_TEXT ? undefined : value
}
