/** Says what users lose through a problem whose cause lies deeper than their own work. */
import { counted } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import type { DegradationCode, WorkKind } from '../../../core/wire/index.ts'
import { queueOf } from '../detectors/stated-faults.ts'
import { capitalized, operationsOf } from '../detectors/wording.ts'
import type { RootCause } from '../doctor/root-causes.ts'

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
export function impactOf({ consequences, finding }: RootCause): string | undefined {
  const { severity, subject, work: own } = finding
  if (severity === 'info') return undefined
  const isOutage = severity === 'critical'
  const ownQueue = own === undefined ? subject : queueOf(own)
  const harmed = consequences.filter(
    // Traffic that has stopped is stuck only if the work is still being started, as in an outage.
    (one) => one.severity === severity && (isOutage || one.code !== 'work_stopped'),
  )
  for (const [kind, noun] of NOUNS) {
    const alike = harmed.filter(({ work }) => work?.kind === kind)
    const isOwn = (one: Finding) =>
      kind === 'message'
        ? one.subject === ownQueue
        : one.subject === subject && (own?.kind ?? kind) === kind
    const text = alike.every(isOwn) ? undefined : impactText(alike, kind, noun)
    if (text !== undefined) return isOutage ? `Most ${text}` : capitalized(text)
  }
  return undefined
}

function impactText(alike: readonly Finding[], kind: WorkKind, noun: string): string | undefined {
  const predicates = kind === 'message' ? PREDICATES_OF_MESSAGES : PREDICATES
  const symptoms = predicates.filter(([code]) => alike.some((one) => one.code === code))
  const [name, ...others] = new Set(
    symptoms.flatMap(([code]) => alike.flatMap((one) => (one.code === code ? one.subject : []))),
  )
  if (name === undefined) return undefined
  const more = others.length === 0 ? '' : ` and ${counted(others.length, `other ${noun}`)}`
  const stated = more === '' ? symptoms.slice(0, 1) : symptoms
  const predicate = [...new Set(stated.map(([, words]) => words))].join(' or ')
  return `${operationsOf({ kind, name, operation: undefined })}${more} ${predicate}.`
}
