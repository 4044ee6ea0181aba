/**
 * The tags by which an event with `match` finds its runs. A *value* is a digest of a workflow, a
 * field and what that field holds.
 */
import { MATCH_TAG_PREFIX } from '../../../core/wire/index.ts'
import type { Tags } from '../../wire/index.ts'

export const MATCH_TAGS = {
  /** Starting events, collectors and runs have their key here. */
  key: `${MATCH_TAG_PREFIX}key`,
  /** A match has the value that it seeks. */
  seeks: `${MATCH_TAG_PREFIX}seeks`,
  /** A copy has its lane, and the value and the `order` of its match. */
  value: `${MATCH_TAG_PREFIX}value`,
  lane: `${MATCH_TAG_PREFIX}lane`,
  order: `${MATCH_TAG_PREFIX}order`,
  /** Both have the `stamp` of their event. */
  stamp: `${MATCH_TAG_PREFIX}stamp`,
} as const

/**
 * The job of a starting event has other names than its collector and its run. Release 0.7.0 passes
 * a job's tags on to the run without waiting for earlier matches, so none may find such a run.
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

/** Returns the values of a run or a collector. */
export function valuesIn(tags: Tags | undefined): string[] {
  return Object.entries(tags ?? {}).flatMap(([name, value]) =>
    name.startsWith(`${MATCH_TAG_PREFIX}run.`) ? value : [],
  )
}
