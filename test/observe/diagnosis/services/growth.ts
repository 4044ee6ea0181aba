/**
 * Measures how the cost of the diagnosis grows with a system, in virtual time. The README of the
 * folder above explains the columns.
 *
 *     node test/observe/diagnosis/services/growth.ts --sizes 7,28,56,200 --form mixed
 */
import { parseArgs } from 'node:util'
import { alignedTable } from '../report.ts'
import { CostMeter, type Costs, type Rates } from './costs.ts'
import { largeCase } from './large-case.ts'
import { play } from './play.ts'
import { scoreOf } from './score.ts'
import { FORMS, type System } from './system.ts'
import { VirtualStage } from './virtual/stage.ts'

const WINDOW_SECONDS = 20
const COLUMNS = [
  ...['', 'edges', 'reports B/s', 'causes ms/s', 'diagnosis ms/s', 'membership B/s', 'problems'],
]

const { values: options } = parseArgs({
  options: {
    sizes: { type: 'string', default: '7,28,56,200' },
    form: { type: 'string', default: 'mixed' },
  },
})
const form = FORMS.find((one) => one === options.form)
if (form === undefined) throw new Error(`--form takes one of these: ${FORMS.join(', ')}`)

function edgesOf({ services }: System): number {
  return services
    .flatMap((one) => [...one.edges, one.table, one.usesRedis, one.usesProvider])
    .filter(Boolean).length
}

/** Prints the parts of some rates, the largest first, and returns their sum. */
function sumOf(title: string, rates: Rates, divisor: number): string {
  const parts = [...rates].sort((a, b) => b[1] - a[1])
  const text = (rate: number): string => (rate / divisor).toFixed(0)
  console.log(`${title}: ${parts.map(([name, rate]) => `${name} ${text(rate)}`).join(', ')}`)
  return text(parts.reduce((sum, [, rate]) => sum + rate, 0))
}

function rowOf(title: string, system: System, costs: Costs, problems: number): string[] {
  const edges = edgesOf(system)
  return [
    ...[title, String(edges)],
    sumOf(`${title}, B/s for each edge`, costs.questionBytes, edges),
    ...['causes', 'diagnosis'].map((code) => ((costs.ms.get(code) ?? 0) / edges).toFixed(3)),
    sumOf(`${title}, B/s for each node`, costs.membershipBytes, system.services.length),
    String(problems),
  ]
}

const rows: string[][] = []
for (const size of options.sizes.split(',').map(Number)) {
  const played = largeCase(size, form)
  await using stage = await VirtualStage.open(played, { sendsText: true })
  using meter = new CostMeter(stage.fabric)
  const ends = [0, played.faultySeconds]
  const run = await play(played, stage, (at) => {
    if (ends.includes(at + WINDOW_SECONDS)) meter.begin()
    if (!ends.includes(at)) return
    const problems = stage.fabric.problems(0).filter(({ severity }) => severity !== 'info')
    const title = `${size} services, ${at === 0 ? 'at rest' : 'fault'}`
    rows.push(rowOf(title, played.system, meter.end(), problems.length))
  })
  const { isFirst, isRight } = scoreOf(played, run)
  console.log(`${size} services: the origin is ${isRight ? 'right' : isFirst ? 'first' : 'missed'}`)
}
console.log(`\n${alignedTable([COLUMNS, ...rows])}`)
