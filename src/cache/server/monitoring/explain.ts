/** Explains which nodes hold copies of an entry, how old the copies are, and why a read missed. */

import { THIS_NODE } from '../../../cluster/contract/index.ts'
import type { Clock } from '../../../core/base/index.ts'
import {
  duration,
  type ExplainedCandidate,
  type Explanation,
  inOrderOfChoice,
} from '../../../core/telemetry/index.ts'
import type { CacheKey } from '../../wire/index.ts'
import type { Copies, Departure } from '../copies/copies.ts'
import { ageSeconds, type Copy, hasExpired, isNewer, secondsLeft } from '../copies/copy.ts'
import { CacheInputError } from '../errors.ts'
import type { Replication } from '../fabric/replication.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { loadedValue } from '../loading/freshness.ts'
import { commands } from './commands.ts'

export interface EntryExplainerDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly copies: Pick<Copies, 'departure' | 'peek'>
  readonly others: () => Pick<Replication, 'holders'> | undefined
  readonly clusterOf: (nodeId: string) => string | undefined
  /** Returns whether this node is waiting for the value to be loaded. */
  readonly isLoading: (text: string) => boolean
}

interface Held {
  readonly nodeId: string
  readonly copy: Copy
}

/**
 * Explains the state of one entry.
 * @param name The key as users write it, such as `quotes:eurusd`.
 */
export async function explainEntry(deps: EntryExplainerDeps, name: string): Promise<Explanation> {
  let key: CacheKey
  try {
    key = cacheKeyOf(name)
  } catch (error) {
    if (!(error instanceof CacheInputError)) throw error
    return {
      kind: 'cache',
      name,
      verdict: 'unknown',
      reason: error.message,
      since: null,
      candidates: [],
      next: [],
    }
  }
  const { clock, clusterOf, copies, isLoading, nodeId, others } = deps
  const text = keyText(key)
  const own = copies.peek(text)
  const elsewhere = ((await others()?.holders(key)) ?? []).filter((one) => one.nodeId !== nodeId)
  const held: readonly Held[] = [
    ...(own === undefined ? [] : [{ nodeId, copy: own }]),
    ...elsewhere,
  ]
  const newest = held.reduce<Held | undefined>(
    (best, one) => (best === undefined || isNewer(one.copy, best.copy, clock) ? one : best),
    undefined,
  )
  const isUsable = ({ copy }: Held): boolean =>
    loadedValue(copy) !== undefined && !hasExpired(copy, clock)
  const read = held.find(isUsable)

  function candidateOf(one: Held): ExplainedCandidate {
    const { copy } = one
    const { metadata, value, writer, writtenAt } = copy
    const isOld = newest !== undefined && isNewer(newest.copy, copy, clock)
    return {
      id: one.nodeId,
      cluster_id: clusterOf(one.nodeId) ?? null,
      qualifies: isUsable(one),
      chosen: one === read,
      reasons: [
        {
          code: isOld ? 'older' : 'newest',
          text: `${holdingText(copy, clock)}${isOld ? ', and another node has a newer version' : ''}`,
        },
      ],
      facts: {
        written_at: writtenAt,
        written_by: writer,
        age_seconds: Math.max(0, Math.round(ageSeconds(copy, clock) * 10) / 10),
        ttl_seconds: metadata.ttl_seconds,
        characters: value?.text.length ?? 0,
        ...(copy.key.tags.length > 0 && { tags: copy.key.tags }),
      },
    }
  }

  const base = { kind: 'cache', name: text, candidates: inOrderOfChoice(held.map(candidateOf)) }
  if (read !== undefined) {
    const isHere = read.nodeId === nodeId
    return {
      ...base,
      verdict: isHere ? 'here' : 'elsewhere',
      reason: `${isHere ? THIS_NODE : read.nodeId} ${holdingText(read.copy, clock)}`,
      since: read.copy.writtenAt,
      next: [],
    }
  }
  if (isLoading(text))
    return {
      ...base,
      verdict: 'loading',
      reason: 'callers wait for it, and it is being loaded',
      since: null,
      next: [],
    }
  const why = missOf(own, copies.departure(text), clock)
  return { ...base, ...why, next: why.verdict === 'evicted' ? [commands.cacheStats(nodeId)] : [] }
}

/** Describes a node's copy, as the rest of a sentence that begins with the node's name. */
function holdingText(copy: Copy, clock: Clock): string {
  const written = `${duration(ageSeconds(copy, clock))} ago by ${copy.writer}`
  if (copy.value === undefined) return `knows that it was deleted ${written}`
  const end = expiryText(secondsLeft(copy, clock))
  if (loadedValue(copy) === undefined)
    return `remembers that there is none, as loaded ${written}; that ${end}`
  return `has it, written ${written}; it ${end}`
}

function expiryText(secondsLeft: number | null): string {
  if (secondsLeft === null) return 'does not expire'
  return secondsLeft < 0
    ? `expired ${duration(-secondsLeft)} ago`
    : `expires in ${duration(secondsLeft)}`
}

const REASONS: Readonly<Record<Departure['reason'], readonly [verdict: string, text: string]>> = {
  expired: ['expired', 'its time to live ended'],
  evicted_by_count: ['evicted', 'it made room for others: the cache has as many entries as it may'],
  evicted_by_memory: [
    'evicted',
    'it made room for others: the cache is as large as cache_capacity_mb allows',
  ],
  deleted: ['deleted', 'it was deleted'],
  invalidated: ['invalidated', 'it was invalidated'],
}

/** Explains why this node has no value. */
function missOf(
  own: Copy | undefined,
  departure: Departure | undefined,
  clock: Clock,
): Pick<Explanation, 'reason' | 'since' | 'verdict'> {
  if (own?.value !== undefined && loadedValue(own) === undefined && !hasExpired(own, clock)) {
    return {
      verdict: 'none',
      reason: `${THIS_NODE} ${holdingText(own, clock)}`,
      since: own.writtenAt,
    }
  }
  if (departure === undefined) {
    return {
      verdict: 'never_stored',
      reason: 'no node has it, and this one never had it, or not for a long time',
      since: null,
    }
  }
  const { at, by, reason } = departure
  const [verdict, text] = REASONS[reason]
  const isByNode = reason === 'deleted' || reason === 'invalidated'
  return {
    verdict,
    reason: `${text} ${duration(Math.max(0, clock.wall() - at))} ago${isByNode && by !== '' ? `, by ${by}` : ''}`,
    since: at,
  }
}
