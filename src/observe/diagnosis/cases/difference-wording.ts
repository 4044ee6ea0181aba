/** Says in one sentence what separates bad cases from good ones. */
import { counted } from '../../../core/base/index.ts'
import { FIRST_RELEASE, type WorkKind } from '../../../core/wire/index.ts'
import type { Difference } from './differences.ts'

const NOUNS: Partial<Record<WorkKind, string>> = {
  route: 'requests',
  call: 'calls',
  message: 'messages',
  step: 'attempts',
  run: 'runs',
}
const RELATIONS = { is: '', at_least: 'at least ', at_most: 'at most ' }
const WITHHELD_RELATIONS = { is: 'one value', at_least: 'high values', at_most: 'low values' }

export interface Wording {
  readonly kind: WorkKind
  readonly symptom: 'failed' | 'slow'
  /** Whether the cases are the runs of a workflow, or their deliveries. */
  readonly isOfRuns: boolean
  /** Whether the values of the application's attributes may be named. */
  readonly mayReadPayloads: boolean
}

export function differenceText(difference: Difference, wording: Wording): string {
  const { bad, bad_of, good, good_of, is_clear } = difference
  const { isOfRuns, kind, symptom } = wording
  const noun = isOfRuns ? 'runs' : NOUNS[kind]
  const which = `${noun} ${conditionText(difference, wording)}`
  const verb = symptom === 'failed' ? 'fail' : 'are slow'
  const share = bad === bad_of ? 'Only' : 'Mostly'
  const claim = is_clear ? `${share} ${which} ${verb}` : `More often than others, ${which} ${verb}`
  return `${claim} (${bad} of ${bad_of} sampled ${symptom} ${noun}, and ${good} of ${good_of} good ones).`
}

function conditionText(difference: Difference, { isOfRuns, mayReadPayloads }: Wording): string {
  const { name, relation, source, value } = difference
  const amount = `${RELATIONS[relation]}${value}`
  switch (source) {
    case 'work':
      if (name === FIRST_RELEASE)
        return `${isOfRuns ? 'that' : 'of runs that'} began on release ${value}`
      return `with ${name} '${value}'`
    case 'count':
      return countText(isOfRuns ? `step '${name}'` : `'${name}'`, difference)
    case 'size': {
      const what = name === '' ? 'whose results' : `in which the results of step '${name}'`
      return `${what} ${value === 0 && relation === 'at_most' ? 'are empty' : `have ${amount} characters`}`
    }
    case 'code':
    case 'application':
      if (!mayReadPayloads) return `with ${WITHHELD_RELATIONS[relation]} of the attribute '${name}'`
      return relation === 'is' ? `with ${name}=${value}` : `with ${name} of ${amount}`
  }
}

function countText(what: string, { relation, value }: Difference): string {
  if (value === 0) return `without ${what}`
  if (value === 1 && relation === 'at_least') return `that go through ${what}`
  return `that go through ${what} ${RELATIONS[relation]}${counted(Number(value), 'time')}`
}
