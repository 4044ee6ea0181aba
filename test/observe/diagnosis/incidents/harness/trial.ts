/** Runs incidents: a healthy warm-up, the fault, and a verdict on the problem that stands first. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Problem } from '../../../../../src/core/wire/index.ts'
import { isIn, type Judgement, judgeFirst } from './judge.ts'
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
  /** What the users saw, and whatever else a reader needs to check the verdict. */
  readonly notes: readonly string[]
}

export interface TrialOptions {
  readonly parallel?: number | undefined
  readonly warmUpSeconds?: number | undefined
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
const WATCH_SECONDS = 120
const HOLD_SECONDS = 10
const LATELY_MS = 10_000
/** If more operations fail during the warm-up, the script has no healthy state to compare with. */
const HEALTHY_FAILURE_SHARE_MAX = 0.02

export async function runIncidents(
  incidents: readonly Incident[],
  { onOutcome, parallel = 6, warmUpSeconds = 90 }: TrialOptions = {},
): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  const waiting = incidents.entries()
  async function work(): Promise<void> {
    for (const [index, incident] of waiting) {
      const outcome = await runIncident(incident, warmUpSeconds)
      outcomes[index] = outcome
      onOutcome?.(outcome)
    }
  }
  await Promise.all(Array.from({ length: parallel }, work))
  return outcomes
}

export function describeOutcome({ name, notes, seconds, sentence, verdict }: Outcome): string {
  const time = seconds === undefined ? '' : `${Math.round(seconds)} s`
  const line = `${name.padEnd(28)} ${verdict.padEnd(12)} ${time.padStart(5)}  ${sentence ?? ''}`
  return [line.trimEnd(), ...notes.map((note) => `    ${note}`)].join('\n')
}

async function runIncident(incident: Incident, warmUpSeconds: number): Promise<Outcome> {
  const { name } = incident
  const stage = new Stage(incident)
  try {
    await stage.open()
    const { before, sentences } = await warmUp(stage, warmUpSeconds)
    const { effect, spells } = await watchFault(stage, incident, before)
    const decisive = decisiveSpell(spells)
    const notes = [
      `users: ${effect.seen}`,
      ...sentences.map((sentence) => `during the warm-up: ${sentence}`),
      ...spells
        .filter((spell) => spell !== decisive && spell.judgement !== 'silent')
        .map(describeSpell),
    ]
    const sentence = decisive?.problem?.summary
    const seconds = spells.find((spell) => hasHeld(spell, 'right'))?.fromSeconds
    if (!effect.happened) return { name, verdict: 'not provoked', sentence, notes }
    if (sentences.length > 0) {
      const rest = decisive === undefined ? [] : [describeSpell(decisive)]
      return { name, verdict: 'false', seconds, sentence: sentences[0], notes: [...notes, ...rest] }
    }
    const verdict = incident.truth === undefined && !decisive ? 'right' : verdictOf(decisive)
    const { shown } = incident.truth ?? {}
    if (verdict !== 'right' || shown === undefined)
      return { name, verdict, seconds, sentence, notes }
    const { command, investigate_command: first } = decisive?.problem ?? {}
    let isShown = false
    for (const next of [first, command]) {
      if (next === undefined || isShown) continue
      const output = await stage.follow(next)
      isShown = shown.every(isIn(output))
      notes.push(`${next}: ${isShown ? 'shows the evidence' : `lacks the evidence:\n${output}`}`)
    }
    return { name, verdict, seconds, sentence, isShown, notes }
  } catch (error) {
    return { name, verdict: 'not provoked', notes: [`the script failed: ${String(error)}`] }
  } finally {
    await stage.close()
  }
}

/** Returns the users' healthy baseline, and the sentences of all problems that appeared. */
async function warmUp(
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
): Promise<{ effect: Effect; spells: Spell[] }> {
  const startMs = performance.now()
  const { watchSeconds = WATCH_SECONDS } = incident
  stage.beginFault()
  stage.inBackground(incident.inject?.(stage))
  const spells: Spell[] = []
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

    if (!effect.happened && nowMs - startMs >= LATELY_MS) {
      const after = stage.samples.since(startMs)
      effect = incident.provoked({ before, after, lately: stage.samples.since(nowMs - LATELY_MS) })
    }
    const isFound = spells.some((one) => hasHeld(one, 'right'))
    // A right problem that appears just before the limit still gets the time to hold.
    const mayHold = !isFound && judgement === 'right' && spell.fromSeconds <= watchSeconds
    if ((isFound && effect.happened) || (seconds >= watchSeconds && !mayHold))
      return { effect, spells }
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
