/**
 * Measures how often a node diagnoses the true cause of a fault. Realistic faults are injected into
 * simulated fabrics under load, and a healthy node is queried every second, as an operator would
 * do. This script knows which faults were injected, and truth.ts defines which diagnoses are true
 * for them.
 *
 *     node test/observe/diagnosis/measure.ts --seeds 1-40                      # a table by kind
 *     node test/observe/diagnosis/measure.ts --seeds 1-10 --kind node_killed   # only this fault
 *     node test/observe/diagnosis/measure.ts --seeds 7 --nodes 100
 *     # everything that one run reported, and what was wrong with it
 *     node test/observe/diagnosis/measure.ts --explain 7 --kind node_killed
 *     # all seeds: 1-400 have 5 to 20 nodes, 401-440 have 21 to 100
 *     node test/observe/diagnosis/measure.ts --seeds 1-440 --json FILE
 *
 * Each block of 24 seeds covers every kind once: first alone, then with a second fault, then with a
 * third. Seeds run in parallel, with one process per processor, and behave the same on every
 * machine. The errors of a seed are printed when it finishes. Ctrl-C stops the measurement and
 * prints the table so far. The columns are:
 *
 * - first: the cause was listed first from 15 s after the fault (75 s for queues) until the
 *   repair, and no false cause was listed first before that.
 * - named after, over after: the median virtual seconds from the fault until it was
 *   reported, and from the repair until it was reported as over.
 * - hence false: consequences listed under a problem that did not cause them.
 * - under cause: true consequences that are listed under their cause, not as separate
 *   problems.
 * - untrue problems: runs with a problem that no fault explains. In a healthy fabric, any
 *   problem counts.
 */
import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { complaintsOf, tableOf, timelineOf } from './report.ts'
import { runSeed, type SeedOptions } from './run-seed.ts'
import { type SeedScore, scoreOf } from './score.ts'
import { type Answer, runSeeds, seedsIn } from './seed-processes.ts'
import { KINDS } from './truth.ts'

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
