/** Judges a problem by the words that an operator reads, and never by its code. */
import type { Problem } from '../../../../../src/core/wire/index.ts'

/** A string matches a whole name: `checkout` is not found in `checkout-service`. */
export type Clue = string | RegExp

/**
 * The headline of a problem is its summary, its subjects, and its node if it has only one. Evidence
 * and longer lists of nodes often name healthy parts too, so they cannot identify the culprit.
 */
export interface Truth {
  /** The right problem has all of these in its headline. */
  readonly headline?: readonly Clue[]
  /** It has all of these, the whole cause and its place, in its impact, headline or chain. */
  readonly cause?: readonly Clue[]
  /** It also has all of these in its headline, its nodes or its evidence. */
  readonly details?: readonly Clue[]
  /** With two faults at once, a second problem has all of these in its headline. */
  readonly beside?: readonly Clue[]
  /**
   * The command that the right problem prints shows the evidence if its output has all of these.
   */
  readonly shown?: readonly Clue[]
  /** Another problem is a true symptom if its headline has one of these, and false otherwise. */
  readonly symptoms: readonly Clue[]
  /** A problem that is not right is false if its summary has one of these, even with a symptom. */
  readonly wrongCauses?: readonly Clue[]
  /** The first problem of a total outage must be critical. */
  readonly isOutage?: boolean
  /** The remedy of the first problem has one of the right clues, and none of the wrong ones. */
  readonly advice?: { readonly right: readonly Clue[]; readonly wrong: readonly Clue[] }
}

/** The verdicts beside that on the cause. Each is absent unless the incident demands it. */
export interface Grades {
  readonly severity?: 'right' | 'too low'
  /** Vague advice neither names the right step nor points the wrong way. */
  readonly advice?: 'right' | 'vague' | 'wrong' | 'none'
}

export type Judgement = 'right' | 'symptom only' | 'false'

/** These match the ways in which a sentence can name a kind of harm. */
export const SLOW = /slow|latency|\btakes?\b|\btook\b|longer|\d ?ms\b/i
export const FAILS = /fail|error|throw|reject|refus/i
export const LOST = /lost|\blos[es]|drop|discard|expir/i
export const BACKLOG = /backlog|wait|fill|full|behind|grow|keep up|pil(e|ing)/i

/** These match alerts on a figure of the whole fabric, which are symptoms without a subject. */
export const LATENCY_ALERT = /latency/i
export const ERROR_RATE_ALERT = /error rate/i
export const THROUGHPUT_ALERT = /throughput/i

/** Judges the first of some problems, or the first two if there are two faults. */
export function judgeFirst(
  [first, second]: readonly [Problem, ...Problem[]],
  truth: Truth,
): Judgement {
  if (truth.beside === undefined) return judge(first, truth)
  const other = { ...truth, headline: truth.beside }
  const isPair = (a?: Problem, b?: Problem) =>
    a && b && judge(a, truth) === 'right' && judge(b, other) === 'right'
  if (isPair(first, second) || isPair(second, first)) return 'right'
  return judge(first, truth) === 'false' ? 'false' : 'symptom only'
}

function judge(problem: Problem, truth: Truth): Judgement {
  const { evidence, nodes, subjects, summary } = problem
  const headline = [
    summary,
    ...subjects.flatMap(({ id, text }) => [id, text]),
    ...(nodes.length === 1 ? nodes : []),
  ].join('\n')
  const whole = [headline, ...nodes, ...evidence].join('\n')
  const explanation = [problem.impact, headline, ...chainOf(problem)].join('\n')
  const { cause = [], details = [], headline: names = [], symptoms, wrongCauses = [] } = truth
  if (names.every(isIn(headline)) && cause.every(isIn(explanation)) && details.every(isIn(whole)))
    return 'right'
  if (wrongCauses.some(isIn(summary))) return 'false'
  return symptoms.some(isIn(headline)) ? 'symptom only' : 'false'
}

export function chainOf({ waits }: Problem): string[] {
  return waits?.links.map(({ summary }) => summary) ?? []
}

export function grade(problem: Problem | undefined, truth: Truth | undefined): Grades {
  return {
    ...(truth?.isOutage && { severity: problem?.severity === 'critical' ? 'right' : 'too low' }),
    ...(truth?.advice && { advice: gradeAdvice(problem, truth.advice) }),
  }
}

function gradeAdvice(
  problem: Problem | undefined,
  { right, wrong }: NonNullable<Truth['advice']>,
): NonNullable<Grades['advice']> {
  if (problem === undefined) return 'none'
  if (wrong.some(isIn(problem.remedy))) return 'wrong'
  return right.some(isIn(problem.remedy)) ? 'right' : 'vague'
}

export function areRight(grades: Grades = {}): boolean {
  return Object.values(grades).every((verdict) => verdict === 'right')
}

export function isIn(text: string): (clue: Clue) => boolean {
  return (clue) => (typeof clue === 'string' ? wholeName(clue) : clue).test(text)
}

/** A version may be written with a leading `v`. */
function wholeName(name: string): RegExp {
  return new RegExp(`(?<![\\w.-])v?${name.replaceAll('.', '\\.')}(?![\\w-]|\\.\\w)`)
}
