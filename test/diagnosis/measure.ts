/**
 * How often a node names the true cause. Simulated fabrics under load meet faults of life, and a
 * node that is well itself is read every second, as an operator would. The script knows what was
 * done, and truth.ts what is true of it.
 *
 *     node test/diagnosis/measure.ts --seeds 1-40                      # a table by kind of fault
 *     node test/diagnosis/measure.ts --seeds 1-10 --kind node_killed   # only this kind, alone
 *     node test/diagnosis/measure.ts --seeds 7 --nodes 100
 *     # all that one run showed, and what was wrong with it
 *     node test/diagnosis/measure.ts --explain 7 --kind node_killed
 *     # all: 1-400 have 5 to 20 nodes, 401-440 have 21 to 100
 *     node test/diagnosis/measure.ts --seeds 1-440 --json FILE
 *
 * Each 24 seeds have every kind once: first alone, then with a second fault, then with a third.
 * They run side by side in as many processes as there are processors, and do the same on each
 * machine. What is wrong with a seed is printed when it has run; Ctrl-C ends the measure with the
 * table so far. The columns:
 *
 * - first: the cause stood first from 15 s after the fault (queues 75 s) until its repair, and no
 *   untrue one before
 * - named after, over after: virtual seconds from the fault, and from its repair; the median
 * - hence false: what is listed below a problem, and was not brought about by it
 * - under cause: true consequences that stand below their cause, not beside it
 * - untrue problems: runs with a problem that no fault explains; in a healthy fabric, any problem
 */
import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { complaintsOf, tableOf, timelineOf } from './report.ts'
import { runSeed, type SeedOptions } from './run-seed.ts'
import { type SeedScore, scoreOf } from './score.ts'
import { type Answer, runSeeds } from './seed-processes.ts'
import { KINDS } from './truth.ts'

function seedsIn(text: string): number[] {
  return text.split(',').flatMap((part) => {
    const [first = Number.NaN, last = first] = part.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, i) => first + i)
  })
}

function scoresOf(answers: readonly Answer[]): SeedScore[] {
  return answers
    .flatMap((answer) => ('score' in answer ? answer.score : []))
    .sort((a, b) => a.seed - b.seed)
}

function summaryOf(answers: readonly Answer[]): string {
  const scores = scoresOf(answers)
  const cpu = scores.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0)
  const failed = answers.length - scores.length
  return `${tableOf(scores)}\n\n${scores.length} seeds, ${Math.round(cpu)} s of processor time, ${failed} could not be run`
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '1-40' },
      kind: { type: 'string' },
      nodes: { type: 'string' },
      json: { type: 'string' },
      explain: { type: 'string' },
    },
  })
  const kind = KINDS.find((one) => one === values.kind)
  if (values.kind !== undefined && kind === undefined)
    throw new Error(`there is no kind ${values.kind}: ${KINDS.join(', ')}`)
  const nodes = values.nodes === undefined ? undefined : Number(values.nodes)
  const optionsOf = (seed: number): SeedOptions => ({ seed, kind, nodes })

  if (values.explain !== undefined) {
    const run = await runSeed(optionsOf(Number(values.explain)))
    console.log([timelineOf(run), ...complaintsOf(scoreOf(run))].join('\n'))
    process.exit()
  }

  const answers: Answer[] = []
  const show = (): void => console.log(`\n${summaryOf(answers)}`)
  process.once('SIGINT', () => {
    show()
    process.exit(130)
  })
  await runSeeds(seedsIn(values.seeds).map(optionsOf), (answer) => {
    answers.push(answer)
    const lines =
      'score' in answer
        ? complaintsOf(answer.score)
        : [`seed ${answer.seed} could not be run: ${answer.error}`]
    for (const line of lines) console.log(line)
  })
  show()
  if (values.json !== undefined)
    writeFileSync(values.json, JSON.stringify(scoresOf(answers), undefined, 1))
  process.exitCode = answers.every((answer) => 'score' in answer) ? 0 : 1
}

await main()
