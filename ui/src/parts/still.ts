/**
 * Keeps content from moving under the pointer. While the user is pointing at the page, listed items
 * keep their positions. A resolved problem stays where it was, and a new one only appears once the
 * pointer has left or is idle. New critical problems are still announced in the meantime (see
 * news.tsx).
 */
import { signal } from '@preact/signals'
import { useRef } from 'preact/hooks'
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import { health, now, problems } from '../data/fabric.ts'

/** If the pointer has not moved for this long, the user is assumed not to be about to click. */
const IDLE_MS = 10_000

/** Whether a mouse is over the page's content and has moved recently. */
export const isPointed = signal(false)
let movedAtMs = 0

/** The event handlers for the element that contains the page's content. */
export const pointing = {
  onPointerMove({ pointerType }: PointerEvent): void {
    if (pointerType !== 'mouse') return
    movedAtMs = performance.now()
    if (isPointed.peek()) return
    isPointed.value = true
    setTimeout(checkIdle, IDLE_MS)
  },
  onPointerLeave(): void {
    isPointed.value = false
  },
}

function checkIdle(): void {
  if (!isPointed.peek()) return
  const rest = movedAtMs + IDLE_MS - performance.now()
  if (rest > 0) setTimeout(checkIdle, rest)
  else isPointed.value = false
}

/**
 * Returns the current problems. While the user is pointing at the page, the list keeps the same
 * lines that it had when the pointer arrived.
 */
export function useStill(present: readonly Problem[]): readonly Problem[] {
  const shown = useRef<readonly Problem[] | undefined>(undefined)
  // Before the node's first response, there is nothing on the page that could move.
  if (health.value === undefined) return present
  shown.current =
    isPointed.value && shown.current !== undefined ? shown.current.map(inPlace) : present
  return shown.current
}

function inPlace(old: Problem): Problem {
  const { consequences, evidence, id, impact, waits } = old
  const latest = problems.value.find((one) => one.id === id)
  if (latest === undefined) return { ...old, until: old.until ?? now.peek() }
  const { impact: _impact, waits: _waits, ...rest } = latest
  return { ...rest, consequences, evidence, ...(impact && { impact }), ...(waits && { waits }) }
}

/**
 * Sorts the rows. While the user is pointing at the page, existing rows keep their positions and
 * new rows are added at the end.
 *
 * @param question Identifies the query. When it changes, the rows are re-sorted regardless of the
 *   pointer.
 */
export function useOrder<T>(
  rows: readonly T[],
  keyOf: (row: T) => string,
  compare: (a: T, b: T) => number,
  question = '',
): readonly T[] {
  const last = useRef<{ readonly question: string; readonly places: ReadonlyMap<string, number> }>({
    question,
    places: new Map(),
  })
  const { places, question: before } = last.current
  const isStill = isPointed.value && before === question && places.size > 0
  const placeOf = (row: T): number => places.get(keyOf(row)) ?? places.size
  const sorted = rows.toSorted((a, b) => (isStill ? placeOf(a) - placeOf(b) : 0) || compare(a, b))
  last.current = { question, places: new Map(sorted.map((row, at) => [keyOf(row), at])) }
  return sorted
}
