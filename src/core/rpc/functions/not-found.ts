/**
 * Builds the explanation that a caller gets if no function matches its command. It lists every
 * candidate that the caller may see, or says that there is none.
 */
import type { Caller } from '../call.ts'
import type { Selector } from './selector.ts'

export interface Candidate {
  readonly function_id: string
  readonly version: string
  readonly node_id: string
  readonly cluster_id: string
  readonly resources: readonly string[]
  /** Why the candidate did not qualify. The list is empty if it did. */
  readonly reasons: readonly string[]
}

/** Why no function was found for a command: every candidate with its mismatches. */
export interface NotFoundExplanation {
  readonly fun: string
  readonly summary: string
  readonly candidates: readonly Candidate[]
  /** Known names that are similar to the requested one, if that name is unknown. */
  readonly similar: readonly string[]
}

/** Supplies hints about a name for which no function is known. */
export interface Absence {
  /** Returns the known names that are similar to a misspelled one and visible to the caller. */
  similar(name: string, known: readonly string[], caller: Caller): readonly string[]
  /**
   * Returns why this node has no function of this name, in cases where another node may have
   * registered one.
   */
  whyAbsent(name: string, caller: Caller): string | undefined
  /** Returns a clause about a node that would run the call if it had not withdrawn the function. */
  withdrawn?(selector: Selector, caller: Caller): string | undefined
  /** Returns how to enable a function that nodes provide only on request. */
  remedy?(name: string): string | undefined
  /**
   * Returns the nodes that should be linked but are unreachable, as far as the caller may see them.
   * One of them may have the function.
   */
  unreached?(caller: Caller): readonly string[]
}

/** The maximum number of unreachable nodes that an explanation lists. */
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

/** @param known The known function names, from which similar ones are suggested. */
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
    unreached.length > 0 ? `; it may be on ${unreached.join(' or ')}, which cannot be reached` : ''
  const advice = remedy === undefined ? '' : `: ${remedy}`
  return {
    fun,
    summary: `no node registers '${fun}'${advice}${guess}${elsewhere}`,
    candidates: [],
    similar,
  }
}
