/**
 * Tries the changes whose title matches, and prints each wrong verdict and the totals:
 *
 *     node test/observe/diagnosis/one-change/run.ts [PATTERN] [--all] [--shard 1/2]
 */
import { parseArgs } from 'node:util'
import { allChanges, changeTitle, tryChange, WRONG } from './trials.ts'

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { all: { type: 'boolean' }, shard: { type: 'string', default: '1/1' } },
})
const pattern = new RegExp(positionals[0] ?? '')
const [shard = 1, shards = 1] = values.shard.split('/').map(Number)
const changes = allChanges()
  .filter((change) => pattern.test(changeTitle(change)))
  .filter((_, at) => at % shards === shard - 1)
const totals: Record<string, number> = {}
for (const change of changes)
  for (const { played, title, verdict } of await tryChange(change)) {
    totals[verdict] = (totals[verdict] ?? 0) + 1
    if (!values.all && !WRONG.includes(verdict)) continue
    console.log(`${verdict}: ${title}`)
    for (const [kind, { error, share }] of Object.entries(played.failed))
      console.log(`  ${kind}: ${Math.round(100 * share)} % failed: ${error}`)
    for (const { code, remedy, severity, summary } of played.problems.slice(0, 3))
      console.log(`  > ${severity} ${code}: ${summary} ${remedy}`)
    for (const { code, remedy, summary } of played.problemsThere?.slice(0, 1) ?? [])
      console.log(`  there ${code}: ${summary} ${remedy}`)
  }
console.log(JSON.stringify(totals))
