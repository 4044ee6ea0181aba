/** Failures that pause and return are a new fault only if their error is another one. */
import { describe, expect, it } from 'vitest'
import { afterHealthyMinute, Bench, row, timed } from '../../../../test/support/judge-bench.ts'

const ROUTE = 'POST /checkout'
const caller = `route:${ROUTE}`

function cell(count: number, failures: number, error: string, ms: number) {
  const errors = { [error]: { count: failures, example: error } }
  return { ...timed(count, ms), ...(failures > 0 && { failures, errors }) }
}

/** The route fails with each failed request to the host. */
function rows(failures = 0, error = '', host = '') {
  return [
    row('route', ROUTE, cell(40, failures, error, 9), { node: 'a' }),
    ...['orders', 'stock'].map((name) =>
      row('dependency', name, cell(40, name === host ? failures : 0, error, 4), { caller }),
    ),
  ]
}

const pauses: Record<string, (bench: Bench) => void> = {
  'one calm interval': (bench) => bench.run(1, rows()),
  'a few late failures': (bench) => bench.run(4, rows(2, 'TimeoutError', 'orders')),
  'the loss of its judge, whose successor has an old copy': (bench) => {
    bench.handOver()
    bench.now += 40
  },
}

describe.each(Object.entries(pauses))('failures that return after %s', (_, pause) => {
  function returning(error: string, host: string) {
    const bench = afterHealthyMinute(rows())
    bench.run(24, rows())
    const first = bench.now
    bench.run(8, rows(20, 'TimeoutError', 'orders'))
    pause(bench)
    const second = bench.now
    const summaries = bench.run(4, rows(40, error, host))
    const found = bench.found.find(({ series }) => series.kind === 'route')
    return { first, second, summaries, found }
  }

  it('have a new onset and a new cause if their error is another one', () => {
    const { found, second, summaries } = returning('ECONNREFUSED', 'stock')
    expect(found).toMatchObject({ since: second, error: 'ECONNREFUSED', levels: { now: 1 } })
    expect(summaries).toEqual([expect.stringContaining('requests to stock')])
  })

  it('stay one fault if their error is the same', () => {
    const { first, found, summaries } = returning('TimeoutError', 'orders')
    expect(found?.since).toBe(first)
    expect(summaries).toHaveLength(1)
  })
})

it('keeps the onset of failures whose error changes without a pause', () => {
  const bench = afterHealthyMinute(rows())
  bench.run(6, rows(20, 'TimeoutError', 'orders'))
  bench.run(6, rows(40, 'ECONNREFUSED', 'orders'))
  expect(bench.found.map(({ since }) => since)).toEqual([60, 60])
})

it('keeps the problem of rare work whose next run fails with another error', () => {
  const bench = new Bench()
  const runs = [0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 2].map((kind) => {
    bench.run(59, [])
    return bench.run(1, rows(kind && 40, `error ${'AB'[kind - 1]}`, 'orders')).length
  })
  expect(runs.slice(-2)).toEqual([1, 1])
})
