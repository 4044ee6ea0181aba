/**
 * The explanation for a caller when no function fits its command: every candidate that it may see,
 * or that there is none.
 */
import type { Caller } from '../call.ts'

export interface Candidate {
  readonly function_id: string
  readonly version: string
  readonly node_id: string
  readonly cluster_id: string
  readonly resources: readonly string[]
  /** Why it did not qualify; empty for one that did. */
  readonly reasons: readonly string[]
}

/** Why no function was found for a command: every candidate with its mismatches. */
export interface NotFoundExplanation {
  readonly fun: string
  readonly summary: string
  readonly candidates: readonly Candidate[]
  /** Known names similar to the requested one, when that name is unknown. */
  readonly similar: readonly string[]
}

/** Facts about a name without any known function. */
export interface Absence {
  /** Known names that are similar to a misspelt one and visible to the caller. */
  similar(name: string, known: readonly string[], caller: Caller): readonly string[]
  /** Why this node has no function of the name, if another node may register one. */
  whyAbsent(name: string, caller: Caller): string | undefined
  /** How to get a function that nodes have only on request. */
  remedy?(name: string): string | undefined
  /**
   * Nodes that should be linked and can not be reached, as far as the caller may see them: they may
   * have the function.
   */
  unreached?(caller: Caller): readonly string[]
}

/** How many nodes an explanation names. */
const UNREACHED_MAX = 3

export function noneQualifies(fun: string, candidates: readonly Candidate[]): NotFoundExplanation {
  const each = candidates.map(
    ({ node_id, reasons, version }) => `${version} on ${node_id} ${reasons.join(' and ')}`,
  )
  return {
    fun,
    summary: `${candidates.length} known, none qualifies: ${each.join('; ')}`,
    candidates,
    similar: [],
  }
}

/** @param known names, to suggest similar ones */
export function unknownName(
  fun: string,
  known: readonly string[],
  caller: Caller,
  absence: Absence,
): NotFoundExplanation {
  const why = absence.whyAbsent(fun, caller)
  if (why !== undefined) return { fun, summary: why, candidates: [], similar: [] }
  const remedy = absence.remedy?.(fun)
  const similar = remedy === undefined ? absence.similar(fun, known, caller) : []
  const guess =
    similar.length > 0 ? `; did you mean ${similar.map((name) => `'${name}'`).join(' or ')}?` : ''
  const unreached = absence.unreached?.(caller).slice(0, UNREACHED_MAX) ?? []
  const elsewhere =
    unreached.length > 0 ? `; it may be on ${unreached.join(' or ')}, which can not be reached` : ''
  const advice = remedy === undefined ? '' : `: ${remedy}`
  return {
    fun,
    summary: `no node registers '${fun}'${advice}${guess}${elsewhere}`,
    candidates: [],
    similar,
  }
}
