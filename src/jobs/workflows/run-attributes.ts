/** Describes runs and the attempts of their steps, so that nodes can compare bad ones with good. */
import { type AttributeValue, foldIds, type WorkScope } from '../../core/base/index.ts'
import {
  attributesFrom,
  type CaseAttribute,
  countAttributes,
  FIRST_RELEASE,
  sizeOfResult,
} from '../../core/wire/browser.ts'
import type { StepRecord } from '../wire/browser.ts'
import type { History } from './history.ts'
import type { RunStore } from './run-store.ts'

/** The size of a step's results is the mean of this many, the latest ones. */
const SIZED_RESULTS_MAX = 10

/** Returns the attributes of a run that has ended. Those of its steps count for it too. */
export function attributesOfRun(
  { fairKey, history }: RunStore,
  release: string | undefined,
  scope: WorkScope,
): CaseAttribute[] {
  const steps = history.steps()
  const completed = steps.filter(({ state }) => state === 'completed')
  const sizes = [...Map.groupBy(completed, ({ name }) => foldIds(name))].map(([name, records]) => {
    const sized = records.slice(-SIZED_RESULTS_MAX).map(({ result }) => sizeOfResult(result))
    return [name, Math.ceil(sized.reduce((sum, size) => sum + size) / sized.length)] as const
  })
  const ofSteps = steps.flatMap(({ attributes }) => Object.entries(attributes ?? {}))
  return [
    ...attributesFrom('work', [
      [FIRST_RELEASE, firstReleaseOf(history, release)],
      ['key', fairKey],
    ]),
    ...countAttributes(steps.map(({ name }) => foldIds(name))),
    ...attributesFrom('size', sizes),
    ...attributesFrom('application', [...ofSteps, ...(scope.attributes ?? [])]),
  ]
}

/** Returns what the record of an attempt says about it. Those of its run count for it too. */
export function attributesOfAttempt(
  history: History,
  release: string | undefined,
  scope: WorkScope | undefined,
): Pick<StepRecord, 'attributes' | 'first_release'> {
  const first = firstReleaseOf(history, release)
  const entries = [...(scope?.outer?.attributes ?? []), ...(scope?.attributes ?? [])]
  const attributes = attributesFrom('application', entries).map(
    ({ name, value }): [string, AttributeValue] => [name, value],
  )
  return {
    ...(first !== release && { first_release: first ?? null }),
    ...(attributes.length > 0 && { attributes: Object.fromEntries(attributes) }),
  }
}

function firstReleaseOf(history: History, release: string | undefined): string | undefined {
  const [first] = history.records
  return first === undefined ? release : first.record.release
}
