/**
 * Resolves conflicts when several nodes acknowledge a problem or withdraw an acknowledgement: the
 * latest change wins. Times exchanged between nodes are off by as long as the response took. Two
 * changes of one problem are therefore stamped several seconds apart, however quickly one follows
 * the other.
 */
import type { Acknowledgement } from '../../wire/index.ts'

/** The optional details of an acknowledgement. */
export type AcknowledgementTerms = Partial<Pick<Acknowledgement, 'note' | 'until'>>

/** The timestamps of one change differ by less than this between nodes. */
const SAME_SECONDS = 2
const APART_SECONDS = 2 * SAME_SECONDS

/**
 * Returns the timestamp for a new change, far enough after the earlier ones to be ordered after
 * them.
 * @param earlier The times of earlier changes. Use 0 if there was none.
 */
export function timeAfter(now: number, ...earlier: readonly number[]): number {
  return Math.max(now, ...earlier.map((at) => at + APART_SECONDS))
}

/**
 * Returns the later of two times, keeping `known` if both belong to the same change. Otherwise the
 * time would keep growing as it passes from node to node.
 * @param told The time reported by another node.
 */
export function latestTime(known: number, told = 0): number {
  return told > known + SAME_SECONDS ? told : known
}

/** @param after Acknowledgements made at or before this time no longer count. */
export function latestAcknowledgement(
  known: Acknowledgement | null | undefined,
  told: Acknowledgement | undefined,
  after: number,
): Acknowledgement | null {
  const [first = null, second] = [known, told].filter((one) => one != null && one.at > after)
  if (first === null || second == null) return first
  return second.at > first.at + SAME_SECONDS ? second : first
}

/** Returns whether the terms leave an existing acknowledgement unchanged. Empty terms always do. */
export function isSaid(known: Acknowledgement, { note, until }: AcknowledgementTerms): boolean {
  if (note === undefined && until === undefined) return true
  return note === known.note && Math.abs((until ?? 0) - (known.until ?? 0)) < SAME_SECONDS
}
