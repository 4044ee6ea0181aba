import type { IncomingMessage } from 'node:http'
import { expect, it } from 'vitest'
import { traceIdOf } from '../../../src/core/base/index.ts'
import { outcomeOfSpan, type WorkTable } from '../../../src/core/telemetry/index.ts'
import { RouteMeters } from '../../../src/observe/recording/routes/route-meters.ts'
import { RouteNames } from '../../../src/observe/recording/routes/route-names.ts'
import { ServedRequest } from '../../../src/observe/recording/routes/served-request.ts'
import { setUp } from '../../jobs/workflows/sim-world.ts'

type Answer = readonly [status: number | undefined, error?: Error]

const NAME = 'POST /purchases'

function readRate(): Answer {
  return [400, new TypeError('secret has no rate')]
}

/** Serves five requests in a second, for 100 seconds before a change and for 80 after it. */
async function play(answerOf: (n: number, isLate: boolean) => Answer, isStrict = false) {
  const { fabric, node } = await setUp({ withholdErrorMessages: isStrict }, 1, true)
  const table = node.debugWork() as WorkTable
  const meters = new RouteMeters(fabric.env(0), table, { callGraph: true, release: undefined })
  const names = new RouteNames()
  let count = 0
  fabric.env(0).timers.every(200, () => {
    const served = new ServedRequest(meters, names, { method: 'POST' } as IncomingMessage)
    const [status, error] = answerOf(++count, count > 500)
    served.matched('/purchases')
    served.error = error
    meters.answered(served, status)
  })
  await fabric.advance(180_000)
  const views = node.debugManagement() as NonNullable<ReturnType<typeof node.debugManagement>>
  const investigate = (isOperator = true) => {
    const rights = { changes: isOperator, payloads: isOperator, profiles: isOperator }
    return fabric.settle(views.investigations.investigate({ name: NAME }, rights))
  }
  const outcomesOfProblem = () => {
    const { bad, good } = views.problems.present()[0]?.traces ?? {}
    const spans = table.examples.all().map((span) => table.examples.shown(span))
    return [bad, good].map((id) =>
      spans.filter(({ trace }) => traceIdOf(trace) === id).map(outcomeOfSpan),
    )
  }
  return { investigate, outcomesOfProblem, table, problems: fabric.problems(0) }
}

it.each([false, true])('shows the exception behind new refusals (strict: %s)', async (isStrict) => {
  const { investigate, problems, table } = await play((n, isLate) => {
    if (n % 5 < 2) return [422, new RangeError('secret is too long')]
    return isLate && n % 5 < 4 ? readRate() : [201]
  }, isStrict)
  const found = await investigate()
  expect(found.summary).toMatch(/refused.*HTTP 400: TypeError/)
  const bad = found.cases?.bad_case
  expect(bad?.attributes.find(({ name }) => name === 'frame')?.value).toContain('exceptions.test')
  const spans = table.examples.find([bad?.id ?? ''])
  expect(spans).toMatchObject([{ name: NAME, error: expect.stringContaining('TypeError') }])
  expect(JSON.stringify([found, spans])).not.toContain('secret has')
  expect(JSON.stringify(await investigate(false))).not.toContain('exceptions.test')
  expect(JSON.stringify([problems, table.cases.of({ kind: 'route', name: NAME })])).not.toMatch(
    /TypeError|work_failing/,
  )
})

it.each([1, 20])('shows one that has always refused 1 in %i, without an alarm', async (every) => {
  const { investigate, problems } = await play((n) => (n % every === 0 ? readRate() : [201]))
  const { cases, summary } = await investigate()
  expect(summary).toMatch(/refused.*HTTP 400: TypeError/)
  expect(cases?.bad_case?.error).toBe('HTTP 400: TypeError')
  expect(problems).toEqual([])
})

it('does not blame a usual exception for new refusals that have none', async () => {
  const { investigate } = await play((n, isLate) => {
    if (n % 10 === 0) return readRate()
    return [isLate && n % 2 === 1 ? 429 : 201]
  })
  const { summary } = await investigate()
  expect(summary).toMatch(/refused/i)
  expect(summary).not.toContain('TypeError')
})

it.each([
  ['refused', readRate()],
  ['abandoned', [undefined]],
] as const)('gives a problem about %s requests a bad and a good trace', async (outcome, answer) => {
  const { outcomesOfProblem } = await play((n, isLate) => (isLate && n % 5 > 0 ? answer : [201]))
  expect(outcomesOfProblem()).toEqual([[outcome], ['ok']])
})
