/** Compares the bad cases of one subject with its good ones. It is pure. */
import type { CaseSample, RankedCase } from '../../../core/telemetry/index.ts'
import {
  type CaseAttribute,
  type CaseComparison,
  FIRST_RELEASE,
  type WorkCase,
  type WorkSubject,
  workflowOfQueue,
} from '../../../core/wire/index.ts'
import { differenceText } from './difference-wording.ts'
import {
  type Difference,
  differencesBetween,
  gapOf,
  isExplainedByTime,
  meetsCondition,
} from './differences.ts'
import { GROUP_MIN, type GroupRules, type Groups, groupsOf } from './groups.ts'

export interface CaseQuestion extends Omit<GroupRules, 'sharesIds' | 'symptom'> {
  readonly subject: WorkSubject
  /** By default, failures are compared if there are enough of them. */
  readonly symptom?: GroupRules['symptom'] | undefined
  readonly mayReadPayloads: boolean
}

const DIFFERENCES_MAX = 8
const COUNTED_SHARE_MIN = 0.95
const WITHHELD = '(withheld)'
/** These change with every deploy, so groups of different times always differ in them. */
const OF_DEPLOYS: ReadonlySet<string> = new Set(['node', 'release', 'version', FIRST_RELEASE])

export function compareCases(
  samples: readonly CaseSample[],
  question: CaseQuestion,
): Omit<CaseComparison, 'answered' | 'asked'> {
  const { mayReadPayloads, subject } = question
  const { kind, name } = subject
  const sharesIds = kind !== 'call'
  const sizeOf = (symptom: GroupRules['symptom']): number =>
    groupsOf(samples, { ...question, sharesIds, symptom }).bad.length
  const symptom =
    question.symptom ??
    (sizeOf('failed') >= Math.min(GROUP_MIN, sizeOf('slow')) ? 'failed' : 'slow')
  const rules = { ...question, sharesIds, symptom }
  const all = groupsOf(samples, rules)
  const detailed = groupsOf(
    samples.filter(({ isDetailed }) => isDetailed),
    rules,
  )
  const isOfRuns = kind === 'run' || (kind === 'message' && workflowOfQueue(name) !== undefined)
  const isLabel = (one: CaseAttribute): boolean =>
    one.source === 'work' && one.name !== FIRST_RELEASE && !(isOfRuns && one.name === 'key')
  // A handler without attributes reports its nested work only if it was slow. Its counts can be
  // compared only if nearly every good case has them.
  const countsAll = detailed.good.length < GROUP_MIN && isCounted(all.good)
  const isOfAll = (one: CaseAttribute) => isLabel(one) || (countsAll && one.source === 'count')
  const differences = [
    ...differencesIn(all, isOfAll),
    // Only errors have a frame.
    ...differencesIn(detailed, (one) => !isOfAll(one) && one.source !== 'code'),
  ]
    // Work that fails or is given up stops early, so fewer steps are a result and not a cause.
    .filter((one) => !(one.source === 'count' && one.relation === 'at_most'))
    .sort(mostTellingFirst)
    .slice(0, DIFFERENCES_MAX)

  const typical = (group: 'bad' | 'good'): WorkCase | null => {
    const cases = detailed[group].length > 0 ? detailed[group] : all[group]
    const [first] = differences
    const fitting = cases.filter((one) => first && meetsCondition(one, first) === (group === 'bad'))
    const likely = fitting.length > 0 ? fitting : cases
    const framed = likely.filter(({ attributes }) =>
      attributes.some(({ source }) => source === 'code'),
    )
    return shown(medianOf(framed.length > 0 ? framed : likely), mayReadPayloads)
  }
  const wording = { kind, symptom, isOfRuns, mayReadPayloads }
  return {
    symptom: all.bad.length === 0 ? null : symptom,
    bad_count: all.bad.length,
    good_count: all.good.length,
    differences: differences.map((one) => ({
      ...one,
      ...(isPayload(one) && !mayReadPayloads && { value: WITHHELD }),
      summary: differenceText(one, wording),
    })),
    bad_case: typical('bad'),
    good_case: typical('good'),
    is_withheld:
      !mayReadPayloads &&
      samples.some(({ cases }) => cases.some(({ attributes }) => attributes.some(isPayload))),
  }
}

/** Returns samples for a node that may not see the application's data. */
export function withoutPayloads(samples: readonly CaseSample[]): CaseSample[] {
  const hasData = ({ attributes }: WorkCase) =>
    attributes.some(({ source }) => source === 'application')
  const isIntact = !samples.some(({ cases }) => cases.some(hasData))
  return samples.map((sample) => ({
    ...sample,
    isDetailed: sample.isDetailed && isIntact,
    cases: sample.cases.map(stripped),
  }))
}

function isCounted(cases: readonly WorkCase[]): boolean {
  const counted = cases.filter(({ attributes }) => attributes.some((one) => one.source === 'count'))
  return counted.length >= COUNTED_SHARE_MIN * cases.length
}

function differencesIn(
  { bad, good, isConcurrent }: Groups,
  isCompared: (attribute: CaseAttribute) => boolean,
): Difference[] {
  const hasCrossed = hasCrossedDeploy(bad, good)
  const isFair = ({ name, source }: CaseAttribute): boolean =>
    isConcurrent ||
    source !== 'work' ||
    !OF_DEPLOYS.has(name) ||
    (name === FIRST_RELEASE && hasCrossed)
  const narrowed = ({ attributes }: WorkCase) => ({
    attributes: attributes.filter((one) => isCompared(one) && isFair(one)),
  })
  const byTime = [...bad, ...good].sort((a, b) => a.at - b.at)
  return differencesBetween(bad.map(narrowed), good.map(narrowed)).filter(
    (one) => !isExplainedByTime(one, byTime),
  )
}

/**
 * Whether the bad runs began before the release on which they ended, while most good ones ended on
 * it too. After a quick deploy, such groups follow each other, and the deploy is what divides them.
 */
function hasCrossedDeploy(bad: readonly WorkCase[], good: readonly WorkCase[]): boolean {
  const labelOf = ({ attributes }: WorkCase, wanted: string): unknown =>
    attributes.find(({ name, source }) => source === 'work' && name === wanted)?.value
  const releases = new Set(bad.map((one) => labelOf(one, 'release')))
  const beside = good.filter((one) => releases.has(labelOf(one, 'release')))
  const haveCrossed = bad.every((one) => !releases.has(labelOf(one, FIRST_RELEASE)))
  return haveCrossed && !releases.has(undefined) && 2 * beside.length > good.length
}

/** Among clear differences, what the work was given comes before what it has made of that. */
function mostTellingFirst(a: Difference, b: Difference): number {
  const placeOf = ({ is_clear, name, source, value }: Difference): number => {
    if (!is_clear) return 5
    if (source === 'size') return value === 0 ? 2 : 4
    // A run that began on a release may simply still be on it.
    return source === 'count' ? 3 : Number(name === FIRST_RELEASE)
  }
  return placeOf(a) - placeOf(b) || gapOf(b) - gapOf(a)
}

function medianOf(cases: readonly RankedCase[]): RankedCase | undefined {
  return cases.toSorted((a, b) => a.ms - b.ms)[cases.length >> 1]
}

function shown(ranked: RankedCase | undefined, mayReadPayloads: boolean): WorkCase | null {
  if (ranked === undefined) return null
  const { rank: _, ...one } = mayReadPayloads ? ranked : stripped(ranked)
  return one
}

function stripped(one: RankedCase): RankedCase {
  return { ...one, attributes: one.attributes.filter((attribute) => !isPayload(attribute)) }
}

function isPayload({ source }: CaseAttribute): boolean {
  return source === 'application' || source === 'code'
}
