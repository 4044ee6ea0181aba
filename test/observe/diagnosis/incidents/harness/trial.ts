/** Runs incidents: a healthy warm-up, the fault, and a verdict on the problem that stands first. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Problem } from '../../../../../src/core/wire/index.ts'
import {
  areRight,
  type Clue,
  chainOf,
  type Grades,
  grade,
  isIn,
  type Judgement,
  judgeFirst,
} from './judge.ts'
import type { Effect } from './provocation.ts'
import type { Period } from './samples.ts'
import type { Incident } from './scenario.ts'
import { Stage } from './stage.ts'

export type Verdict = Judgement | 'silent' | 'not provoked'

export interface Outcome {
  readonly name: string
  readonly verdict: Verdict
  /** The time from the start of the injection until the right problem stood first and stayed. */
  readonly seconds?: number | undefined
  /** The summary of the problem that decided the verdict. */
  readonly sentence?: string | undefined
  /** Whether the command of the right problem showed the evidence, if the incident checks that. */
  readonly isShown?: boolean | undefined
  /** The problem that decided the verdict after the fault, as it was last seen. */
  readonly problem?: Problem | undefined
  readonly grades?: Grades
  /** What the users saw, and whatever else a reader needs to check the verdict. */
  readonly notes: readonly string[]
}

export interface TrialOptions {
  readonly parallel?: number | undefined
  readonly warmUpSeconds?: number | undefined
  /** Replaces the time for which each incident's problems are read. */
  readonly watchSeconds?: number | undefined
  /** The folder that gets the output of `mpreg doctor` at the end of each incident. */
  readonly saveTo?: string | undefined
  readonly onOutcome?: (outcome: Outcome) => void
}

/** Consecutive polls in which the first problem had the same judgement. */
interface Spell {
  readonly judgement: Judgement | 'silent' | 'no answer'
  readonly fromSeconds: number
  untilSeconds: number
  problem: Problem | undefined
}

export const POLL_MS = 1_000
export const WARM_UP_SECONDS = 90
export const WATCH_SECONDS = 120
const HOLD_SECONDS = 10
export const LATELY_MS = 10_000
/** If more operations fail during the warm-up, the script has no healthy state to compare with. */
const HEALTHY_FAILURE_SHARE_MAX = 0.02

export async function runIncidents(
  incidents: readonly Incident[],
  { onOutcome, parallel = 6, ...options }: TrialOptions = {},
): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  const waiting = incidents.entries()
  async function work(): Promise<void> {
    for (const [index, incident] of waiting) {
      const outcome = await runIncident(incident, options)
      outcomes[index] = outcome
      onOutcome?.(outcome)
    }
  }
  await Promise.all(Array.from({ length: parallel }, work))
  return outcomes
}

export function describeOutcome(outcome: Outcome): string {
  const { name, notes, seconds, sentence, verdict } = outcome
  const time = seconds === undefined ? '' : `${Math.round(seconds)} s`
  const line = `${name.padEnd(28)} ${verdict.padEnd(12)} ${time.padStart(5)}  ${sentence ?? ''}`
  const below = [...describeGrades(outcome), ...notes]
  return [line.trimEnd(), ...below.map((note) => `    ${note}`)].join('\n')
}

function describeGrades({ grades = {}, problem, verdict }: Outcome): string[] {
  if (Object.keys(grades).length === 0) return []
  const { advice = 'not judged', severity = 'not judged' } = grades
  const verdicts = `cause: ${verdict}; severity: ${severity}; next step: ${advice}`
  if (problem === undefined) return [verdicts]
  return [
    verdicts,
    `| ${problem.severity}: ${problem.summary}`,
    ...chainOf(problem).map((link, index) => `| ${index + 1}. ${link}`),
    `| ${problem.remedy}`,
  ]
}

async function runIncident(incident: Incident, options: TrialOptions): Promise<Outcome> {
  const { name, truth } = incident
  const { saveTo, warmUpSeconds = WARM_UP_SECONDS } = options
  const watchSeconds = options.watchSeconds ?? incident.watchSeconds ?? WATCH_SECONDS
  const stage = new Stage(incident)
  try {
    await stage.open()
    const { before, sentences } = await warmUp(stage, warmUpSeconds)
    const { effect, spells, wrongAdvice } = await watchFault(stage, incident, before, watchSeconds)
    if (saveTo !== undefined) await save(stage, saveTo, name)
    const decisive = decisiveSpell(spells)
    const problem = decisive?.problem
    const notes = [
      `users: ${effect.seen}`,
      ...sentences.map((sentence) => `during the warm-up: ${sentence}`),
      ...spells
        .filter((spell) => spell !== decisive && spell.judgement !== 'silent')
        .map(describeSpell),
      ...[...wrongAdvice].map(
        ([text, last]) => `wrong advice until ${Math.round(last)} s: ${text}`,
      ),
    ]
    const sentence = problem?.summary
    const seconds = spells.find((spell) => hasHeld(spell, 'right'))?.fromSeconds
    if (!effect.happened) return { name, verdict: 'not provoked', sentence, notes }
    const seen = { name, seconds, sentence, problem, grades: grade(problem, truth), notes }
    if (sentences.length > 0) {
      const rest = decisive === undefined ? [] : [describeSpell(decisive)]
      return { ...seen, verdict: 'false', sentence: sentences[0], notes: [...notes, ...rest] }
    }
    const verdict = truth === undefined && !decisive ? 'right' : verdictOf(decisive)
    if (verdict !== 'right' || truth?.shown === undefined) return { ...seen, verdict }
    const { isShown, reports } = await followCommands(stage, problem, truth.shown)
    return { ...seen, verdict, isShown, notes: [...notes, ...reports] }
  } catch (error) {
    return { name, verdict: 'not provoked', notes: [`the script failed: ${String(error)}`] }
  } finally {
    await stage.close()
  }
}

/** Runs the commands of a problem until one of them shows the evidence. */
async function followCommands(
  stage: Stage,
  problem: Problem | undefined,
  shown: readonly Clue[],
): Promise<{ isShown: boolean; reports: string[] }> {
  const reports: string[] = []
  let isShown = false
  for (const next of [problem?.investigate_command, problem?.command]) {
    if (next === undefined || isShown) continue
    const output = await stage.follow(next)
    isShown = shown.every(isIn(output))
    reports.push(`${next}: ${isShown ? 'shows the evidence' : `lacks the evidence:\n${output}`}`)
  }
  return { isShown, reports }
}

async function save(stage: Stage, folder: string, name: string): Promise<void> {
  mkdirSync(folder, { recursive: true })
  const problems = (await stage.problems()) ?? null
  writeFileSync(join(folder, `${name}.json`), JSON.stringify(problems, null, 2))
  writeFileSync(join(folder, `${name}.txt`), await stage.follow('mpreg doctor'))
}

/** Returns the users' healthy baseline, and the sentences of all problems that appeared. */
export async function warmUp(
  stage: Stage,
  seconds: number,
): Promise<{ before: Period; sentences: string[] }> {
  const startMs = performance.now()
  const sentences = new Map<string, string>()
  while (performance.now() - startMs < seconds * 1000) {
    for (const { id, summary } of (await stage.problems()) ?? []) sentences.set(id, summary)
    await sleep(POLL_MS)
  }
  const before = stage.samples.since(startMs + (seconds * 1000) / 2)
  for (const series of stage.samples.names()) {
    const { count, failures, firstError } = before(series)
    if (failures > count * HEALTHY_FAILURE_SHARE_MAX)
      throw new Error(`${series}: ${failures} of ${count} failed before the fault (${firstError})`)
  }
  return { before, sentences: [...sentences.values()] }
}

async function watchFault(
  stage: Stage,
  incident: Incident,
  before: Period,
  watchSeconds: number,
): Promise<{ effect: Effect; spells: Spell[]; wrongAdvice: Map<string, number> }> {
  const startMs = performance.now()
  stage.beginFault()
  stage.inBackground(incident.inject?.(stage))
  const spells: Spell[] = []
  /** Each wrong remedy that has stood first, and the second at which it was last seen. */
  const wrongAdvice = new Map<string, number>()
  let effect: Effect = { happened: false, seen: 'nothing' }
  for (;;) {
    const problems = await stage.problems()
    const nowMs = performance.now()
    const seconds = (nowMs - startMs) / 1000
    const judgement = judgementOf(problems, incident)
    let spell = spells.at(-1)
    if (spell?.judgement !== judgement) {
      spell = { judgement, fromSeconds: seconds, untilSeconds: seconds, problem: undefined }
      spells.push(spell)
    }
    spell.untilSeconds = seconds
    spell.problem = judgement === 'silent' ? undefined : problems?.[0]
    const grades = grade(spell.problem, incident.truth)
    if (spell.problem && grades.advice === 'wrong') wrongAdvice.set(spell.problem.remedy, seconds)

    if (!effect.happened && nowMs - startMs >= LATELY_MS) {
      const after = stage.samples.since(startMs)
      effect = incident.provoked({ before, after, lately: stage.samples.since(nowMs - LATELY_MS) })
    }
    const isFound = spells.some((one) => hasHeld(one, 'right'))
    // A right problem that appears just before the limit still gets the time to hold.
    const mayHold = !isFound && judgement === 'right' && spell.fromSeconds <= watchSeconds
    // The severity and the advice may follow the cause, for as long as that problem stays first.
    const mayImprove = spell === decisiveSpell(spells) && !areRight(grades)
    if ((isFound && effect.happened && !mayImprove) || (seconds >= watchSeconds && !mayHold))
      return { effect, spells, wrongAdvice }
    await sleep(POLL_MS)
  }
}

function judgementOf(
  problems: readonly Problem[] | undefined,
  { truth }: Incident,
): Spell['judgement'] {
  if (problems === undefined) return 'no answer'
  const [first, ...others] = problems
  if (first === undefined) return 'silent'
  if (truth === undefined) return first.severity === 'info' ? 'silent' : 'false'
  return judgeFirst([first, ...others], truth)
}

function hasHeld(spell: Spell, judgement: Judgement): boolean {
  return spell.judgement === judgement && spell.untilSeconds - spell.fromSeconds >= HOLD_SECONDS
}

/**
 * The first right or false problem that holds decides, because an operator would act on it. If none
 * holds, any false problem outweighs the true ones.
 */
function decisiveSpell(spells: readonly Spell[]): Spell | undefined {
  return (
    spells.find((spell) => hasHeld(spell, 'right') || hasHeld(spell, 'false')) ??
    spells.find(({ judgement }) => judgement === 'false') ??
    spells.findLast(({ problem }) => problem !== undefined) ??
    spells.find((spell) => spell.judgement === 'no answer' && spells.length === 1)
  )
}

/** A right problem that comes and goes counts only as a symptom. */
function verdictOf(decisive: Spell | undefined): Verdict {
  if (decisive === undefined) return 'silent'
  if (decisive.judgement === 'no answer') throw new Error('the first node never answered')
  if (decisive.judgement === 'false') return 'false'
  return hasHeld(decisive, 'right') ? 'right' : 'symptom only'
}

function describeSpell({ fromSeconds, judgement, problem, untilSeconds }: Spell): string {
  const period = `${Math.round(fromSeconds)} to ${Math.round(untilSeconds)} s`
  return `${period}, ${judgement}${problem === undefined ? '' : `: ${problem.summary}`}`
}
