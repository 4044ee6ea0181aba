/**
 * Runs the trials whose title matches, and prints each wrong verdict and the totals:
 *
 *     node test/observe/diagnosis/one-change/run.ts [PATTERN] [--every 10] [--from 0] [--all]
 */
import { parseArgs } from 'node:util'
import { play } from './play.ts'
import { allChanges, allTrials, firstTrials, titleOf, verdictOf } from './trials.ts'

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    every: { type: 'string', default: '1' },
    from: { type: 'string', default: '0' },
    first: { type: 'boolean' },
    all: { type: 'boolean' },
    list: { type: 'boolean' },
  },
})
const pattern = new RegExp(positionals[0] ?? '')
const trials = allChanges()
  .flatMap(values.first ? firstTrials : allTrials)
  .filter((trial) => pattern.test(titleOf(trial)))
  .filter((_, at) => at % Number(values.every) === Number(values.from))
const totals: Record<string, number> = {}
for (const trial of trials) {
  if (values.list) {
    console.log(titleOf(trial))
    continue
  }
  const played = await play(trial).catch((error: Error) => error)
  const verdict = played instanceof Error ? 'not played' : verdictOf(trial, played)
  totals[verdict] = (totals[verdict] ?? 0) + 1
  if (!values.all && ['refused', 'harmless', 'named', 'named there'].includes(verdict)) continue
  console.log(`${verdict}: ${titleOf(trial)}`)
  if (played instanceof Error) {
    console.log(`  ${played.message.split('\n').slice(0, 3).join(' ')}`)
    continue
  }
  for (const [kind, { error, share }] of Object.entries(played.failed))
    console.log(`  ${kind}: ${Math.round(100 * share)} % failed: ${error}`)
  for (const { code, remedy, severity, summary } of played.problems.slice(0, 3))
    console.log(`  > ${severity} ${code}: ${summary} ${remedy}`)
  for (const { code, remedy, summary } of played.problemsThere?.slice(0, 1) ?? [])
    console.log(`  there ${code}: ${summary} ${remedy}`)
}
console.log(totals)
