/**
 * Nothing moves under the pointer. While somebody points at the page, what is listed keeps its
 * place: a problem that is over stays where it was, and a new one waits until the pointer has gone
 * or rests. A new critical problem is told meanwhile (news.tsx).
 */
import { signal } from '@preact/signals'
import { useRef } from 'preact/hooks'
import type { Problem } from '../../../src/wire/monitoring/management.ts'
import { health, now, problems } from '../data/fabric.ts'

/** A pointer that has not moved for so long is about to click nothing. */
const REST_MS = 10_000

/** Whether a mouse is over the content of the page, and has moved lately. */
export const isPointed = signal(false)
let movedAtMs = 0

/** For the element that holds the content. */
export const pointing = {
  onPointerMove({ pointerType }: PointerEvent): void {
    if (pointerType !== 'mouse') return
    movedAtMs = performance.now()
    if (isPointed.peek()) return
    isPointed.value = true
    setTimeout(lookAgain, REST_MS)
  },
  onPointerLeave(): void {
    isPointed.value = false
  },
}

function lookAgain(): void {
  if (!isPointed.peek()) return
  const rest = movedAtMs + REST_MS - performance.now()
  if (rest > 0) setTimeout(lookAgain, rest)
  else isPointed.value = false
}

/** Problems as they are, in as many lines as they had when the pointer came. */
export function useStill(present: readonly Problem[]): readonly Problem[] {
  const shown = useRef<readonly Problem[] | undefined>(undefined)
  // Before the node has answered there is nothing that could move.
  if (health.value === undefined) return present
  shown.current =
    isPointed.value && shown.current !== undefined ? shown.current.map(inPlace) : present
  return shown.current
}

function inPlace(old: Problem): Problem {
  const { consequences, evidence, id } = old
  const latest = problems.value.find((one) => one.id === id)
  return latest === undefined
    ? { ...old, until: old.until ?? now.peek() }
    : { ...latest, consequences, evidence }
}

/**
 * Rows in order. While somebody points at the page they keep their places, and new ones come last.
 * @param question another one means a new order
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
