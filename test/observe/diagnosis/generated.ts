/**
 * Measures how often the true subject of a generated degradation stands first in time, and how
 * often an unrelated change is blamed. Only effects of 3x or more are held to the target.
 *
 *     node test/observe/diagnosis/generated.ts --seeds 300   # each miss, then the totals
 *     node test/observe/diagnosis/generated.ts --first 7 --seeds 1 --all
 */
import { parseArgs } from 'node:util'
import { DEADLINE_SECONDS, type DegradationResult, runDegradation } from './degradation-seed.ts'

const SIZE_MIN = 3

export function isInTime({ firstAfterSeconds }: DegradationResult): boolean {
  return firstAfterSeconds !== null && firstAfterSeconds <= DEADLINE_SECONDS
}

export function totalsOf(results: readonly DegradationResult[]) {
  const large = results.filter(({ size }) => size >= SIZE_MIN)
  const found = large.filter(isInTime)
  const seconds = found.map((one) => one.firstAfterSeconds ?? 0).sort((a, b) => a - b)
  const scoped = found.filter(({ scope }) => scope !== 'all')
  return {
    seeds: results.length,
    large: large.length,
    firstInTime: found.length,
    medianSeconds: seconds[seconds.length >> 1],
    scoped: scoped.length,
    scopeNamed: scoped.filter(({ isScopeNamed }) => isScopeNamed).length,
    withUnrelatedChange: large.filter(({ unrelated }) => unrelated !== 'none').length,
    blamedUnrelatedChange: large.filter((one) => one.blamesUnrelatedChange).length,
    smallFirstInTime: results.filter(isInTime).length - found.length,
    withEarlyProblem: results.filter(({ early }) => early.length > 0).length,
  }
}

function lineOf(result: DegradationResult): string {
  const { early, firstAfterSeconds, kind, measure, rate, scope, seed, size, summary } = result
  const verdict = isInTime(result) ? `first after ${firstAfterSeconds} s` : 'MISSED'
  const drawn = `${kind} ${measure} ${scope} ${size.toFixed(1)}x, ${rate.toFixed(1)}/s, change: ${result.unrelated}`
  const blame = result.blamesUnrelatedChange ? ', BLAMES AN UNRELATED CHANGE' : ''
  return [`seed ${seed}: ${drawn}: ${verdict}${blame}: ${summary}`, ...early].join('\n  early: ')
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '300' },
      first: { type: 'string', default: '1' },
      all: { type: 'boolean', default: false },
    },
  })
  const results: DegradationResult[] = []
  for (let index = 0; index < Number(values.seeds); index++) {
    const result = await runDegradation(Number(values.first) + index)
    results.push(result)
    const isMiss = result.size >= SIZE_MIN && !isInTime(result)
    if (values.all || isMiss || result.blamesUnrelatedChange || result.early.length > 0)
      console.log(lineOf(result))
  }
  console.log(totalsOf(results), `${Math.round(process.cpuUsage().user / 1e6)} s of processor time`)
}
