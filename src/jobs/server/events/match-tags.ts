/**
 * The tags by which an event with `match` finds its runs. A *value* is a digest of a workflow, a
 * field and what that field holds.
 */
import { MATCH_TAG_PREFIX, RUN_MATCH_TAG_PREFIX } from '../../../core/wire/index.ts'
import type { RunMatch, Tags } from '../../wire/index.ts'
import type { MatchCondition } from '../jobs/parent-delivery.ts'

/** The members of a `Delivery` from which a run gets its stamp. */
interface StampedEvent {
  readonly stamp?: string | undefined
  readonly values?: readonly string[] | undefined
}

export const MATCH_TAGS = {
  /** Starting events, collectors and runs have their key here. */
  key: `${MATCH_TAG_PREFIX}key`,
  /** A match has the value that it seeks. */
  seeks: `${MATCH_TAG_PREFIX}seeks`,
  /** A copy has its lane, and the value and the `order` of its match. */
  value: `${MATCH_TAG_PREFIX}value`,
  lane: `${MATCH_TAG_PREFIX}lane`,
  order: `${MATCH_TAG_PREFIX}order`,
  /** A match and its copies have the `stamp` of their event. */
  stamp: `${MATCH_TAG_PREFIX}stamp`,
  /** A run has the stamp of its starting event. A collected run has that of its first too. */
  last: `${MATCH_TAG_PREFIX}last`,
  first: `${MATCH_TAG_PREFIX}first`,
} as const

/**
 * The job of a starting event has other names than its collector and its run. A stored run may have
 * a job's tags without having waited for earlier matches, so no match may find it by those.
 */
type Bearer = 'event' | 'run'

export function valueTag(bearer: Bearer, value: string): Tags {
  return { [`${MATCH_TAG_PREFIX}${bearer}.${value.slice(0, 16)}`]: value }
}

export function matchTagsOf(
  bearer: Bearer,
  delivery?: { readonly key?: string | undefined; readonly values?: readonly string[] | undefined },
): Tags {
  const { key, values = [] } = delivery ?? {}
  if (key === undefined || values.length === 0) return {}
  return Object.assign({ [MATCH_TAGS.key]: key }, ...values.map((one) => valueTag(bearer, one)))
}

/** Returns the tag in which a run keeps the stamp of one of its starting events. */
export function stampTag(which: 'first' | 'last', event: StampedEvent | undefined): Tags {
  return event?.stamp && event.values?.length ? { [MATCH_TAGS[which]]: event.stamp } : {}
}

/**
 * Returns whether an event is meant for a run of its key that has these tags. A late cancellation
 * spares a batch that has any later event. A late signal reaches one that has any earlier event.
 */
export function isMeantFor(event: RunMatch, tags: Tags = {}): boolean {
  const { isLate, seeks, signals, stamp = '' } = event
  if (seeks === undefined) return true
  const began = (signals && tags[MATCH_TAGS.first]) || tags[MATCH_TAGS.last]
  return valuesIn(tags).includes(seeks) && (!isLate || (began !== undefined && began < stamp))
}

export function conditionOf(match: RunMatch | null): MatchCondition | undefined {
  return match === null ? undefined : { match, holds: (tags) => isMeantFor(match, tags) }
}

/** Returns the values of a run or a collector. */
export function valuesIn(tags: Tags | undefined): string[] {
  return Object.entries(tags ?? {}).flatMap(([name, value]) =>
    name.startsWith(RUN_MATCH_TAG_PREFIX) ? value : [],
  )
}
