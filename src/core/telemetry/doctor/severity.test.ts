import { expect, it } from 'vitest'
import { SEVERITIES } from '../../wire/index.ts'
import type { Harm } from './finding.ts'
import { severityOf } from './severity.ts'

it.each<readonly [Harm, string]>([
  [{ share: 1, count: 57, seconds: 1 }, 'critical'],
  [{ share: 1, count: 3, seconds: 1_800 }, 'critical'],
  [{ share: 1, count: 3, seconds: 5 }, 'info'],
  [{ share: 0.5, count: 57, seconds: 60 }, 'warning'],
  [{ share: 0.4, count: 57, seconds: 60, wasOutage: true }, 'critical'],
  [{ share: 0.35, count: 57, seconds: 60, wasOutage: true }, 'warning'],
  [{ share: 0.05, count: 57, seconds: 60 }, 'info'],
  [{ share: 0.8, count: 57, seconds: 60, isOfOneNode: true }, 'warning'],
  [{ share: 0.9, count: 10, seconds: 0, isOfOneNode: true }, 'critical'],
  [{ share: 1, count: 9, seconds: 60, isOfOneNode: true }, 'info'],
])('rates the harm %j as %s', (harm, severity) => {
  expect(severityOf('info', [harm])).toBe(severity)
})

it('never rates more harm as less severe, nor anything below its minimum', () => {
  const harms = [0, 0.1, 0.4, 0.6, 1].flatMap((share) =>
    [1, 10].flatMap((count) => [0, 20].map((seconds) => ({ share, count, seconds }))),
  )
  const isWithin = (a: Harm, b: Harm) =>
    a.share <= b.share && a.count <= b.count && a.seconds <= b.seconds
  for (const minimum of SEVERITIES) {
    const rank = (...some: Harm[]) => SEVERITIES.indexOf(severityOf(minimum, some))
    for (const a of harms) {
      expect(rank(a)).toBeLessThanOrEqual(SEVERITIES.indexOf(minimum))
      for (const b of harms) {
        expect(rank(a, b)).toBe(Math.min(rank(a), rank(b)))
        if (isWithin(a, b)) expect(rank(b)).toBeLessThanOrEqual(rank(a))
      }
    }
  }
})
