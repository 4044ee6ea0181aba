/**
 * Measures how often the doctor finds the origin of a fault among several services. The README of
 * the folder above explains the options and the columns.
 *
 *     node test/observe/diagnosis/services/run.ts --seeds 1-30 --form fabric
 *     node test/observe/diagnosis/services/run.ts --explain 7 --form http
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { seedsIn } from '../seed-processes.ts'
import { type CaseId, drawCase, KINDS, kindOf, kindsOf } from './draw-case.ts'
import { play, type Run } from './play.ts'
import { RealStage } from './real/stage.ts'
import { complaintsOf, storyOf, tableOf } from './report.ts'
import { type Score, scoreOf } from './score.ts'
import { FORMS } from './system.ts'
import { VirtualStage } from './virtual/stage.ts'

type StoredRun = Run & { readonly isReal: boolean }

const { values: options } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1-30' },
    form: { type: 'string' },
    kind: { type: 'string' },
    explain: { type: 'string' },
    real: { type: 'boolean', default: false },
    json: { type: 'string' },
  },
})

function chosen<T extends string>(option: string, text: string, all: readonly T[]): T[] {
  const words = text.split(',') as T[]
  if (words.every((word) => all.includes(word))) return words
  throw new Error(`--${option} takes a list of these: ${all.join(', ')}`)
}

function casesWanted(): CaseId[] {
  const forms = chosen('form', options.form ?? FORMS.join(), FORMS)
  const kinds = options.kind === undefined ? undefined : chosen('kind', options.kind, KINDS)
  return seedsIn(options.explain ?? options.seeds).flatMap((seed) =>
    forms.flatMap((form) =>
      (kinds ?? [kindOf(seed, form)])
        .filter((kind) => kindsOf(form).includes(kind))
        .map((kind) => ({ seed, form, kind })),
    ),
  )
}

const file = options.json
const stored: StoredRun[] = file && existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : []

/** The file keeps what was seen and not the scores, so that a changed scorer needs no new runs. */
async function runOf(id: CaseId): Promise<Run> {
  const keyOf = ({ form, kind, seed }: CaseId): string => `${seed} ${form} ${kind}`
  const known = stored.find((one) => keyOf(one) === keyOf(id) && one.isReal === options.real)
  if (known !== undefined) return known
  const played = drawCase(id)
  await using stage = await (options.real ? RealStage : VirtualStage).open(played)
  const run = await play(played, stage)
  if (file === undefined) return run
  stored.push({ ...run, isReal: options.real })
  writeFileSync(`${file}.part`, JSON.stringify(stored))
  renameSync(`${file}.part`, file)
  return run
}

function secondsSince(before: NodeJS.CpuUsage): string {
  const { system, user } = process.cpuUsage(before)
  return `${((system + user) / 1e6).toFixed(1)} s of processor time`
}

const scores: Score[] = []
for (const id of casesWanted()) {
  const before = process.cpuUsage()
  const title = `seed ${id.seed} ${id.form} ${id.kind}`
  try {
    const run = await runOf(id)
    const score = scoreOf(drawCase(id), run)
    scores.push(score)
    if (options.explain !== undefined) console.log(storyOf(drawCase(id), run))
    const verdict = score.isRight ? [`right after ${score.rightAfter} s`] : []
    console.log(
      `${title}: ${[...verdict, ...complaintsOf(score)].join('; ') || 'quiet'} (${secondsSince(before)})`,
    )
  } catch (error) {
    console.log(`${title} could not run: ${(error as Error).stack}`)
    process.exitCode = 1
  }
}
if (options.explain === undefined) console.log(`\n${tableOf(scores)}`)
