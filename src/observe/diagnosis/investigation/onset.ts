/** Finds when a subject became worse, for a subject that no detector has reported. */
import type { WorkSubject } from '../../../core/wire/index.ts'
import { Comparison, type Lead, type Measured } from '../accounts/comparison.ts'
import { amountIn, hasWorsened, leadsOf } from '../accounts/effects.ts'
import { per, Sheet } from '../accounts/sheet.ts'

export interface MeasuredStep extends Measured {
  /** Unix seconds. */
  readonly start: number
}

export interface Onset {
  readonly at: number
  /** Set if the subject has recovered. */
  readonly until: number | undefined
  readonly lead: Lead
}

const BEFORE_STEPS_MIN = 3
const CHANGED_STEPS_MIN = 2

/**
 * Prefers an effect that still lasts to one that is over.
 * @param steps The subject's own rows, without gaps and beginning with its first work.
 */
export function findOnset(subject: WorkSubject, steps: readonly MeasuredStep[]): Onset | undefined {
  const sheets = steps.map(({ rows, seconds }) => Sheet.of(subject, rows, seconds))
  const compared = (from: number, to: number) =>
    new Comparison(joined(steps.slice(0, from)), joined(steps.slice(from, to)))
  const leads = leadsOf(compared(Math.floor(steps.length / 2), steps.length), subject)
  const onsets = leads.flatMap((lead): Onset[] => {
    const { measure, work } = lead
    const points = sheets.map((sheet) => {
      const value = amountIn(sheet, measure, work.operation)
      const isLevel = measure === 'rate' || measure === 'open'
      // On a logarithmic scale, a level that keeps growing is cut near its beginning.
      return {
        value: measure === 'failures' || measure === 'rate' ? value : Math.log1p(value),
        weight: isLevel ? 1 : sheet.own(work.operation).count,
      }
    })
    const [from, to] = mostDifferent(points, measure === 'rate') ?? []
    if (from === undefined || to === undefined || !hasWorsened(compared(from, to), lead)) return []
    const isOver = to <= steps.length - CHANGED_STEPS_MIN
    const until = isOver ? steps[to]?.start : undefined
    return [{ at: (steps[from] as MeasuredStep).start, until, lead }]
  })
  return onsets.find(({ until }) => until === undefined) ?? onsets[0]
}

function joined(steps: readonly Measured[]): Measured {
  return {
    rows: steps.flatMap(({ rows }) => rows),
    seconds: steps.reduce((sum, { seconds }) => sum + seconds, 0),
  }
}

/**
 * Returns the run of points whose mean differs most from that of all others, by the sum of squares
 * between the two groups. This is the test for an epidemic change (Levin and Kline, 1985).
 */
function mostDifferent(
  points: readonly { readonly value: number; readonly weight: number }[],
  mayFall: boolean,
): readonly [from: number, to: number] | undefined {
  const allWeight = points.reduce((sum, { weight }) => sum + weight, 0)
  const allSum = points.reduce((sum, { value, weight }) => sum + value * weight, 0)
  let best: { score: number; range?: [number, number] } = { score: 0 }
  for (let from = BEFORE_STEPS_MIN; from < points.length; from++) {
    let [weight, sum] = [0, 0]
    for (const [offset, point] of points.slice(from).entries()) {
      weight += point.weight
      sum += point.value * point.weight
      const difference = per(sum, weight) - per(allSum - sum, allWeight - weight)
      const score = weight * (allWeight - weight) * difference ** 2
      // A tie goes to the latest and longest run, so that steps without work do not end it.
      if (offset + 1 >= CHANGED_STEPS_MIN && (mayFall || difference > 0) && score >= best.score)
        best = { score, range: [from, from + offset + 1] }
    }
  }
  return best.score > 0 ? best.range : undefined
}
