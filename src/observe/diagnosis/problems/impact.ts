/** Says what users lose through a problem whose cause lies deeper than their own work. */
import { callerLabel, callingWork, counted } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import {
  type DegradationCode,
  hasServices,
  type PathStep,
  type WorkKind,
} from '../../../core/wire/index.ts'
import type { RootCause } from '../causes/root-causes.ts'
import { queueOf } from '../causes/stated-faults.ts'
import { capitalized, operationsOf } from '../detectors/wording.ts'

interface Naming {
  /** The most harmed entry, which is named first. */
  readonly entry: PathStep | undefined
  readonly namesService: boolean
}

/** The kinds that are nearest to users come first. */
const NOUNS: readonly (readonly [kind: WorkKind, noun: string])[] = [
  ['route', 'route'],
  ['call', 'function'],
  ['run', 'workflow'],
  ['message', 'queue'],
]

/** The worst symptoms come first. */
const PREDICATES: readonly (readonly [code: DegradationCode, predicate: string])[] = [
  ['work_failing', 'are failing'],
  ['work_lost', 'are failing'],
  ['work_stuck', 'are stuck'],
  ['work_stopped', 'are stuck'],
  ['work_slower', 'are slow'],
]
/** A line also grows behind consumers that are only slow, so its messages are not called stuck. */
const PREDICATES_OF_MESSAGES: typeof PREDICATES = [
  ['work_failing', 'are failing'],
  ['work_lost', 'are failing'],
  ['work_stuck', 'are delayed'],
  ['work_waiting', 'are delayed'],
  ['work_slower', 'are delayed'],
]

/** Returns undefined if the summary is itself about the work that suffers most. */
export function impactOf({ consequences, finding, path = [] }: RootCause): string | undefined {
  const { severity, subject, work: own } = finding
  if (severity === 'info') return undefined
  const isOutage = severity === 'critical'
  const ownQueue = own === undefined ? subject : queueOf(own)
  const harmed = consequences.filter(
    // Traffic that has stopped is stuck only if the work is still being started, as in an outage.
    (one) => one.severity === severity && (isOutage || one.code !== 'work_stopped'),
  )
  const naming = { entry: path[0], namesService: hasServices([finding, ...consequences, ...path]) }
  for (const [kind, noun] of NOUNS) {
    const alike = harmed.filter(({ work }) => work?.kind === kind)
    const isOwn = (one: Finding) =>
      kind === 'message'
        ? one.subject === ownQueue
        : one.subject === subject &&
          (own?.kind ?? kind) === kind &&
          own?.service === one.work?.service
    const text = alike.every(isOwn) ? undefined : impactText(alike, kind, noun, naming)
    if (text !== undefined) return isOutage ? `Most ${text}` : capitalized(text)
  }
  return undefined
}

function impactText(
  alike: readonly Finding[],
  kind: WorkKind,
  noun: string,
  { entry, namesService }: Naming,
): string | undefined {
  const predicates = kind === 'message' ? PREDICATES_OF_MESSAGES : PREDICATES
  const symptoms = predicates.filter(([code]) => alike.some((one) => one.code === code))
  const labelOf = ({ subject: name, work }: Finding) =>
    callerLabel({ kind, name, service: work?.service })
  const harmed = symptoms.flatMap(([code]) => alike.filter((one) => one.code === code))
  const isEntry = (label: string) => Number(entry !== undefined && label === callerLabel(entry))
  const [label, ...others] = [...new Set(harmed.map(labelOf))].sort(
    (a, b) => isEntry(b) - isEntry(a),
  )
  if (label === undefined) return undefined
  const { name, service } = callingWork(label)
  const owner = namesService && service !== undefined ? ` of ${service}` : ''
  const more = others.length === 0 ? '' : ` and ${counted(others.length, `other ${noun}`)}`
  const stated = more === '' ? symptoms.slice(0, 1) : symptoms
  const predicate = [...new Set(stated.map(([, words]) => words))].join(' or ')
  return `${operationsOf({ kind, name, operation: undefined })}${owner}${more} ${predicate}.`
}
