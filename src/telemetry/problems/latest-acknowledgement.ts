/**
 * Which change counts where several nodes acknowledge a problem or take that back: the latest.
 * Nodes send each other times as they read their clocks, which are then off by as long as the
 * answer took. So two changes of one problem are some seconds apart, however soon one follows the
 * other.
 */
import type { Acknowledgement } from '../../wire/index.ts'

/** What somebody says with an acknowledgement. */
export type AcknowledgementTerms = Partial<Pick<Acknowledgement, 'note' | 'until'>>

/** Times of one change differ by less from node to node, s. */
const SAME_SECONDS = 2
const APART_SECONDS = 2 * SAME_SECONDS

/**
 * When a change counts as made that follows others.
 * @param earlier 0: there was none
 */
export function timeAfter(now: number, ...earlier: readonly number[]): number {
  return Math.max(now, ...earlier.map((at) => at + APART_SECONDS))
}

/**
 * @param told by another node. Its time of the same change is not taken, or it would go on growing
 *   from node to node
 */
export function latestTime(known: number, told = 0): number {
  return told > known + SAME_SECONDS ? told : known
}

/** @param after those up to this time no longer count */
export function latestAcknowledgement(
  known: Acknowledgement | null | undefined,
  told: Acknowledgement | undefined,
  after: number,
): Acknowledgement | null {
  const [first = null, second] = [known, told].filter((one) => one != null && one.at > after)
  if (first === null || second == null) return first
  return second.at > first.at + SAME_SECONDS ? second : first
}

/** Whether it says nothing new. Who says nothing leaves it as it is. */
export function isSaid(known: Acknowledgement, { note, until }: AcknowledgementTerms): boolean {
  if (note === undefined && until === undefined) return true
  return note === known.note && Math.abs((until ?? 0) - (known.until ?? 0)) < SAME_SECONDS
}
