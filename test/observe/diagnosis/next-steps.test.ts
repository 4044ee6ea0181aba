/** The next step of a problem follows from its odd one out, or else opens a bad trace. */
import { describe, expect, it } from 'vitest'
import type { Finding, NodeFacts } from '../../../src/core/telemetry/index.ts'
import { SIZE_LIMIT_TEXT, WAIT_FOR_NEW_CONNECTION } from '../../../src/core/wire/index.ts'
import { withSlowPart } from '../../../src/observe/diagnosis/index.ts'
import { linkBreakWords } from '../../../src/observe/diagnosis/rules/link-breaks.ts'
import { afterHealthyMinute, row, timed } from '../../support/judge-bench.ts'
import { application } from './sim-application.ts'

const NODES = ['app-1', 'app-2', 'app-3']

/** Returns a bench on which the requests to a service fail on these nodes. */
function failingOn(bad: readonly string[], error: string) {
  const rows = (isBroken: boolean) =>
    NODES.map((node) => {
      const failures = isBroken && bad.includes(node) ? 60 : 0
      const errors = failures > 0 && { errors: { [error]: { count: failures, example: error } } }
      return row('dependency', 'files:443', { ...timed(100, 9), failures, ...errors }, { node })
    })
  const bench = afterHealthyMinute(rows(false))
  bench.run(6, rows(true))
  return bench
}

const faultOf = (node: string, more?: Partial<Finding>): Finding => ({
  ...{ code: 'clock_skewed', severity: 'warning', node: `ws://${node}`, subject: `ws://${node}` },
  ...{ summary: `The clock of ${node} is off.`, remedy: 'Correct the clock.', command: '' },
  ...{ subjects: [], evidence: [], ...more },
})
const failing = (roots: readonly { finding: Finding }[]) =>
  roots.find(({ finding }) => finding.code === 'work_failing')?.finding

describe('work that fails on one node', () => {
  it.each(NODES)('gets advice about %s, if that is the one', (node) => {
    const { remedy = '' } = failing(failingOn([node], 'ECONNRESET').roots()) ?? {}
    expect(NODES.filter((one) => remedy.includes(one))).toEqual([node])
    expect(remedy).not.toContain('does not know')
  })

  it('mentions the other problem of that node, and puts its remedy first', () => {
    const found = failing(failingOn(['app-2'], 'HTTP 403').roots(faultOf('app-2')))
    expect(found?.summary).toContain('The clock of app-2 is off.')
    expect(found?.remedy).toMatch(/Correct the clock\. If this one remains: .*permission/)
  })

  it.each([
    ['another node has', [faultOf('app-1')]],
    ['a healthy node has too', [faultOf('app-1'), faultOf('app-2')]],
    ['is known to be too small', [faultOf('app-2', { explainsMs: 1 })]],
  ])('does not mention a problem that %s', (_, others) => {
    const found = failing(failingOn(['app-2'], 'HTTP 403').roots(...others))
    expect(`${found?.summary} ${found?.remedy}`).toMatch(/^(?!.*clock).*permission/)
  })
})

describe('a problem without a lead', () => {
  it('says that the doctor does not know', () => {
    const found = failing(failingOn(NODES, 'ECONNRESET').roots())
    expect(found?.remedy).toMatch(/^The doctor does not know why\./)
  })

  it('gives way to the part of the requests that its traces show', () => {
    const rows = (ms: number) => [row('dependency', 'shipping:443', timed(100, ms))]
    const bench = afterHealthyMinute(rows(9))
    bench.run(6, rows(2_000))
    const { finding } = bench.roots()[0] as { finding: Finding }
    const found = withSlowPart({ ...finding, traces: { slowPart: { is: 'lookup_ms' } } })
    expect(found.detail).toContain('name lookups')
    expect(found.remedy).toMatch(/^Check the name servers/)
  })

  it('has the command that opens its bad trace beside its good one', async () => {
    const { fabric, load, node, problemsAfter } = await application()
    let delayMs = 5
    node.register(
      'quote',
      () => new Promise((end) => fabric.env(0).timers.after(delayMs, () => end(1))),
    )
    load(200, () => node.call('quote'))
    await problemsAfter(90)
    delayMs = 2_000
    const [problem] = await problemsAfter(70)
    const command = `mpreg trace show ${problem?.traces?.bad} --beside ${problem?.traces?.good}`
    expect(problem?.summary).toContain('The cause is unknown.')
    expect(problem?.remedy).toMatch(new RegExp(`^Run ${command} `))
  })
})

it.each([
  ['SQLSTATE 28P01', /^The server refuses the credentials/],
  ['Error ECONNRESET', /^The doctor does not know why/],
])('does not blame a pool that fails with %s', (error, advice) => {
  const labels = { operation: 'acquire', reason: WAIT_FOR_NEW_CONNECTION }
  const errors = { [error]: { count: 100, example: error } }
  const bench = afterHealthyMinute([
    row('dependency', 'db:5432', timed(100, 1), { operation: 'acquire' }),
  ])
  bench.run(6, [row('dependency', 'db:5432', { ...timed(100, 30), failures: 100, errors }, labels)])
  expect(failing(bench.roots())?.remedy).toMatch(advice)
})

it('points at a server that does not answer', async () => {
  const { load, node, pause, problemsAfter } = await application()
  let ms = 20
  node.register('order', () => node.measure('pay.test', () => pause(ms)))
  load(500, () => node.call('order'))
  await problemsAfter(90)
  ms = 3_600_000
  expect((await problemsAfter(70))[0]?.remedy).toMatch(/^Look at the server pay\.test .* timeout/)
})

describe('a link that keeps breaking', () => {
  const seenBy = (node_id: string, peer: string, link: object, limit?: number) =>
    ({
      by: { node_id, settings: { peer_message_bytes_max: limit } } as NodeFacts,
      peer,
      link: { last_disconnect_reason: null, ...link },
    }) as Parameters<typeof linkBreakWords>[0][number]
  const tooLarge = {
    last_disconnect_reason: SIZE_LIMIT_TEXT.write(500),
    last_disconnect_code: 1009,
  }
  const closed = (code: number) => ({ last_disconnect_code: code })

  it.each([
    ['its own limit', [seenBy('a', 'far', tooLarge, 500)], 'bytes_max on a.'],
    [
      'the limit of a peer that was not examined',
      [seenBy('a', 'far', tooLarge, 900)],
      'bytes_max on far.',
    ],
    [
      'a limit that only one end has noticed',
      [seenBy('a', 'b', closed(1006), 900), seenBy('b', 'a', tooLarge, 500)],
      'bytes_max on b.',
    ],
    [
      'a Python node',
      [seenBy('a', 'py', { ...closed(1009), is_python: true }, 900)],
      'fixed limit',
    ],
    ['a full buffer', [seenBy('a', 'b', closed(1013))], 'send_buffer_bytes_max'],
    ['lost pings', [seenBy('a', 'b', closed(1011))], 'freezes'],
    ['a reset', [seenBy('a', 'b', closed(1006))], 'Check the network'],
  ])('gets the advice for %s', (_, breaks, advice) => {
    expect(linkBreakWords(breaks).remedy).toContain(advice)
  })
})
