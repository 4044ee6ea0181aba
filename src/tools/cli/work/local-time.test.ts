import { expect, it } from 'vitest'
import { timeOf } from './local-time.ts'

const now = new Date(2026, 2, 14, 9, 30)

it.each([
  ['03:12', new Date(2026, 2, 14, 3, 12)],
  ['3:12:45', new Date(2026, 2, 14, 3, 12, 45)],
  ['23:50', new Date(2026, 2, 13, 23, 50)],
  ['yesterday 03:12', new Date(2026, 2, 13, 3, 12)],
  ['2026-03-01', new Date(2026, 2, 1)],
  ['2026-03-01 03:12', new Date(2026, 2, 1, 3, 12)],
  ['2026-03-01T03:12Z', new Date(Date.UTC(2026, 2, 1, 3, 12))],
  ['2026-03-01T03:12:00.250Z', new Date(Date.UTC(2026, 2, 1, 3, 12))],
  ['20m ago', new Date(2026, 2, 14, 9, 10)],
  ['now', now],
])('reads %s in local time', (text, expected) => {
  expect(timeOf(text, now)).toBe(expected.getTime() / 1000)
})

it.each(['25:00', '3', 'noon', '', '2026-13-01 03:12'])(
  'says how to write a time, for "%s"',
  (text) => {
    expect(() => timeOf(text, now)).toThrow(/is not a time. Write 03:12/)
  },
)

it('refuses a time that is still to come', () => {
  expect(() => timeOf('2026-03-20 03:12', now)).toThrow(/in the future/)
})

it.each(['2025-11-31 03:12', '2025-02-29 03:12', '2025-13-01 03:12'])(
  'rejects the impossible date %s',
  (text) => {
    expect(() => timeOf(text)).toThrow('is not a time')
  },
)
