import { expect, it } from 'vitest'
import { outageIn, recentText } from '../../../ui/src/parts/recent-work.ts'

const pages = { kind: 'route', name: 'GET /', operation: '', count: 900, failures: 0 } as const
const orders = { ...pages, name: 'POST /orders', count: 20, failures: 20 }

it('sees the outage of one route beside a busy one, but none in a few failures', () => {
  expect(outageIn([pages, orders])).toContain("requests of 'POST /orders'")
  expect(
    outageIn([
      { ...orders, count: 3, failures: 3 },
      { ...pages, failures: 90 },
    ]),
  ).toBeUndefined()
})

it('names no successes beside a problem', () => {
  const work = [orders, { ...pages, kind: 'call' as const }]
  expect(recentText(work, false)).toBe('In the last minute, 20 of 20 requests failed. ')
  expect(recentText(work, true)).toContain('failed and 900 calls ended')
})

it('reports requests that hang, but not runs that wait', () => {
  const open = { ...pages, operation: 'open', count: 0, level: 12 }
  expect(recentText([open], false)).toContain('12 requests did not end')
  expect(recentText([{ ...open, kind: 'run' }], false)).toBe('')
})
