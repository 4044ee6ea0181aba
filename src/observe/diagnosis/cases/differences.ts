/**
 * Finds the attributes that separate bad cases from good ones, as Honeycomb's BubbleUp does.
 *
 * Each value of an attribute, and each threshold of a number, is a condition. A condition is
 * reported if Fisher's exact test shows that bad cases meet it more often. Bonferroni's correction
 * covers all conditions, so more attributes do not lead to more false reports.
 */
import type { AttributeValue } from '../../../core/base/index.ts'
import type { CaseAttribute, CaseDifference, WorkCase } from '../../../core/wire/index.ts'

export type Difference = Omit<CaseDifference, 'summary'>
type Condition = Pick<Difference, 'name' | 'relation' | 'source' | 'value'>
type Described = Pick<WorkCase, 'attributes'>

/** The chance that a comparison of two groups that are alike reports anything. */
const FALSE_REPORTS = 0.001
/** The shares of the bad and the good cases that meet a condition differ by at least this. */
const GAP_MIN = 0.3
/** A clear difference has at most this share of exceptions in each group. */
const EXCEPTIONS_MAX = 0.15
/** A condition that fewer cases meet is not tried, and so does not weaken the others. */
const CASES_MIN = 3
const ROUNDING = 1e-9

/** Returns the best condition of each attribute, if it is significant. */
export function differencesBetween(
  bad: readonly Described[],
  good: readonly Described[],
): Difference[] {
  const attributes = new Map([...bad, ...good].flatMap((one) => one.attributes.map(keyed)))
  const [badValues, goodValues] = [bad.map(valuesOf), good.map(valuesOf)]
  const tried = [...attributes].map(([key, attribute]) => {
    // Work that has not made a step has made it 0 times.
    const absent = attribute.source === 'count' ? 0 : undefined
    const column = (rows: typeof badValues) => rows.map((row) => row.get(key) ?? absent)
    const [ofBad, ofGood] = [column(badValues), column(goodValues)]
    return conditionsOn(attribute, [...ofBad, ...ofGood])
      .map((condition) => ({
        ...condition,
        bad: ofBad.filter((value) => meets(value, condition)).length,
        good: ofGood.filter((value) => meets(value, condition)).length,
        bad_of: bad.length,
        good_of: good.length,
      }))
      .filter((one) => one.bad + one.good >= CASES_MIN)
  })
  const triedCount = tried.flat().length
  return tried.flatMap((conditions) => {
    const [best] = conditions
      .filter((one) => gapOf(one) >= GAP_MIN)
      .map((one) => ({ ...one, p_value: triedCount * chanceOf(one) }))
      .sort((a, b) => a.p_value - b.p_value)
    if (best === undefined || best.p_value > FALSE_REPORTS) return []
    const exceptions = Math.max(1 - best.bad / bad.length, best.good / good.length)
    return [{ ...best, is_clear: exceptions <= EXCEPTIONS_MAX }]
  })
}

type Table = Pick<Difference, 'bad' | 'bad_of' | 'good' | 'good_of'>

export function gapOf({ bad, bad_of, good, good_of }: Table): number {
  return bad / bad_of - good / good_of
}

/**
 * Returns whether some moment divides the cases that meet a condition from the others better than
 * their outcome does. The attribute has then merely changed, and one group happens to be older.
 * @param byTime The cases of both groups, the oldest first.
 */
export function isExplainedByTime(difference: Difference, byTime: readonly Described[]): boolean {
  const met = difference.bad + difference.good
  const ofOutcome = associationOf(difference)
  let metEarly = 0
  return byTime.slice(0, -1).some((one, at) => {
    metEarly += Number(meetsCondition(one, difference))
    const early = at + 1
    const table = {
      bad: metEarly,
      bad_of: early,
      good: met - metEarly,
      good_of: byTime.length - early,
    }
    return associationOf(table) > ofOutcome * (1 + ROUNDING)
  })
}

/** It is proportional to the chi-squared statistic, among tables of one condition. */
function associationOf(table: Table): number {
  return gapOf(table) ** 2 * table.bad_of * table.good_of
}

export function meetsCondition({ attributes }: Described, condition: Condition): boolean {
  const [key] = keyed(condition)
  return meets(valuesOf({ attributes }).get(key), condition)
}

function keyed(attribute: CaseAttribute): [string, CaseAttribute] {
  return [`${attribute.source} ${attribute.name}`, attribute]
}

function valuesOf({ attributes }: Described): Map<string, AttributeValue> {
  return new Map(attributes.map((one) => [keyed(one)[0], one.value]))
}

function conditionsOn(
  { name, source }: CaseAttribute,
  values: readonly (AttributeValue | undefined)[],
): Condition[] {
  return [...new Set(values)].flatMap((value): Condition[] => {
    if (value === undefined) return []
    const is = { source, name, value, relation: 'is' } as const
    if (typeof value !== 'number') return [is]
    const ranges = (['at_least', 'at_most'] as const).map((relation) => ({ ...is, relation }))
    // A number of the application may also be an id or a code.
    return source === 'application' ? [is, ...ranges] : ranges
  })
}

function meets(given: AttributeValue | undefined, { relation, value }: Condition): boolean {
  if (relation === 'is') return given === value
  if (typeof given !== 'number') return false
  return relation === 'at_least' ? given >= Number(value) : given <= Number(value)
}

/** Returns the upper tail of the hypergeometric distribution. */
function chanceOf({ bad, bad_of, good, good_of }: Table): number {
  const met = bad + good
  const all = logChoose(bad_of + good_of, met)
  let term = Math.exp(logChoose(bad_of, bad) + logChoose(good_of, good) - all)
  let sum = 0
  for (let k = bad; k <= Math.min(bad_of, met); k++) {
    sum += term
    term *= ((bad_of - k) * (met - k)) / ((k + 1) * (good_of - met + k + 1))
  }
  return sum
}

function logChoose(n: number, k: number): number {
  let sum = 0
  for (let i = 1; i <= Math.min(k, n - k); i++) sum += Math.log((n - i + 1) / i)
  return sum
}
