import { expect, it } from 'vitest'
import { aged } from './ages.ts'
import { duration } from './examination.ts'

it('ages grow with the text, in the words of the doctor', () => {
  const line = (seconds: number) =>
    `a: refused 3 times since ${duration(seconds + 60)} ago, the last ${duration(seconds)} ago: down for 9 s`
  expect(aged(line(3), 57)).toBe(line(60))
  expect(aged(line(3), 0.4)).toBe(line(3))
  expect(aged('a: blocked for 4.0 s, 115 s ago', 10)).toBe('a: blocked for 4.0 s, 2 min ago')
  expect(aged('a: blocked for 4.0 s, 2 h ago', 7_200)).toBe('a: blocked for 4.0 s, 4 h ago')
})
