import { describe, expect, it } from 'vitest'
import { afterHealthyMinute, Bench, quote, timed } from '../../../../test/support/judge-bench.ts'

const on = (node: string, release: string, ms: number, count = 40) =>
  quote(timed(count, ms), { node, release, entry: 'app-1' })

function start(bench: Bench, node: string, release: string) {
  bench.changed({ kind: 'release', summary: `${node} has ${release}`, labels: { node, release } })
}

describe('a deploy', () => {
  it('is named for work that stopped with it, although the judges changed meanwhile', () => {
    const bench = afterHealthyMinute([on('app-1', 'r1', 9)])
    const hasLeft = (node: string) => node === 'app-1'
    for (const node of ['app-4', 'app-5', 'app-6']) {
      start(bench, node, 'r2')
      bench.handOver()
      expect(bench.run(4, [], { isComplete: () => false, hasLeft })).toEqual([])
    }
    expect(bench.run(4, [], { hasLeft })[0]).toMatch(/have stopped.*app-4 has r2/)
    expect(bench.found[0]?.since).toBe(60)
  })

  it('is named for one caller that stopped with it, while another went on through the handovers', () => {
    const from = (caller: string, node: string, release: string) =>
      quote(timed(40, 9), { caller, node, release })
    const bench = afterHealthyMinute([from('call:a', 'app-1', 'r1'), from('call:b', 'app-1', 'r1')])
    const hasLeft = (node: string) => node === 'app-1'
    const rest = [from('call:a', 'app-4', 'r2')]
    for (const node of ['app-4', 'app-5', 'app-6']) {
      start(bench, node, 'r2')
      bench.handOver()
      bench.run(2, rest, { isComplete: () => false, hasLeft })
    }
    expect(bench.run(4, rest, { hasLeft })[0]).toMatch(/have stopped.*app-4 has r2/)
  })

  it('is not named for work that stopped on a node which it did not replace', () => {
    const bench = afterHealthyMinute([on('app-1', 'r1', 9)])
    start(bench, 'reports-1', 'r2')
    expect(bench.run(5, [])[0]).toMatch(/have stopped.*unknown/)
  })

  it('is not named for failures that began after it had served for one whole interval', () => {
    const bench = afterHealthyMinute([on('app-1', 'r1', 9)])
    start(bench, 'app-4', 'r2')
    bench.run(1, [on('app-4', 'r2', 9)])
    const failing = quote({ ...timed(40, 9), failures: 10 }, { node: 'app-4', release: 'r2' })
    expect(bench.run(4, [failing])).toEqual([expect.not.stringContaining('r2.')])
  })

  it('is that of the slow release, and not of the node at which the calls entered', () => {
    const bench = new Bench()
    start(bench, 'app-1', 'r1')
    bench.run(1, [on('app-1', 'r1', 9)])
    start(bench, 'app-4', 'r2')
    const rows = [on('app-1', 'r1', 9), on('app-4', 'r2', 450)]
    expect(bench.run(8, rows)[0]).toMatch(/in release r2 .*app-4 has r2/)
  })

  it.each([
    ['became slow', [on('app-4', 'r2', 450)]],
    ['stopped', []],
  ])('is not blamed if the work was healthy in its release before it %s', (_, rows) => {
    const bench = afterHealthyMinute([on('app-1', 'r1', 9)])
    start(bench, 'app-4', 'r2')
    bench.run(3, [on('app-4', 'r2', 9)])
    expect(bench.run(6, rows, { hasLeft: (node) => node === 'app-1' })[0]).toContain('unknown')
  })

  it('is not blamed for more traffic, which is only information while it does no harm', () => {
    const bench = afterHealthyMinute([on('app-1', 'r1', 9)])
    start(bench, 'app-4', 'r2')
    expect(bench.run(6, [on('app-4', 'r2', 9, 200)])[0]).not.toContain('r2')
    expect(bench.roots().map(({ finding }) => finding.severity)).toEqual(['info'])
    bench.run(6, [on('app-4', 'r2', 450, 200)])
    expect(bench.roots().map(({ finding }) => finding.severity)).toEqual(['warning'])
  })
})
