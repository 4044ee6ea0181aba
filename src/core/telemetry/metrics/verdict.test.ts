import { expect, it } from 'vitest'
import { verdictOf, withVerdict } from './verdict.ts'

it('takes the worst severity as the verdict, and ignores informational entries', () => {
  expect(verdictOf([{ severity: 'info' }])).toBe('healthy')
  expect(verdictOf([{ severity: 'info' }, { severity: 'warning' }])).toBe('warning')
  expect(verdictOf([{ severity: 'warning' }, { severity: 'critical' }])).toBe('critical')
})

it.each([
  ['healthy', 1, 'healthy', 1],
  ['healthy', 0.5, 'healthy', 0.9],
  ['warning', 1, 'degraded', 0.79],
  ['warning', 0, 'degraded', 0.6],
  ['critical', 1, 'critical', 0.59],
  ['critical', 0, 'critical', 0],
] as const)(
  'shows the verdict %s with a score of %d as %s, %d',
  (verdict, measured, status, score) => {
    expect(withVerdict({ status: 'unavailable', health_score: measured }, verdict)).toEqual({
      status,
      health_score: score,
    })
  },
)
