import { expect, it } from 'vitest'
import type { ReleaseCheck } from '../../../core/wire/index.ts'
import { SeenStarts } from './seen-starts.ts'

function statesAfter(...answers: readonly (readonly [node: string, at: number])[]): string[] {
  const seen = new SeenStarts()
  const waiting = { state: 'incomplete', release: 'r2', asked: 3 } as ReleaseCheck
  return answers.map(
    ([node, at]) => seen.judge({ ...waiting, starts: [{ node, at, has_stopped: false }] }).state,
  )
}

it('calls a release bad at the third restart of a node, and counts each start once', () => {
  const states = statesAfter(['a', 1], ['a', 1], ['a', 2], ['a', 3], ['a', 4])
  expect(states.indexOf('bad')).toBe(4)
})

it('lets all replicas be replaced once under new names, but no more', () => {
  const states = statesAfter(...[1, 2, 3, 4, 5, 6, 7].map((at) => [`app-${at}`, at] as const))
  expect(states.indexOf('bad')).toBe(6)
})
