/** Turns a seed into a system and what happens to it. */
import { createSeededRandom } from '../../../../src/core/base/index.ts'
import { drawSystem } from './draw-system.ts'
import { FAULTS, HARMLESS_CHANGES, type Incident, twoFaults } from './fault-kinds.ts'
import { type Form, type Instance, instancesOf, type System } from './system.ts'

const DRAWS = { ...FAULTS, two_faults: twoFaults, ...HARMLESS_CHANGES }
export type Kind = keyof typeof DRAWS
export const KINDS = Object.keys(DRAWS) as Kind[]

export interface CaseId {
  readonly seed: number
  readonly form: Form
  readonly kind: Kind
}

export interface Case extends CaseId, Incident {
  readonly system: System
  readonly healthySeconds: number
  readonly faultySeconds: number
}

/** Watched services have no queues, and cannot leave cleanly. */
const NOT_OVER_HTTP: readonly Kind[] = ['slow_consumer', 'leaving_replica']
const DRAWS_MAX = 1_000

export function kindsOf(form: Form): Kind[] {
  return KINDS.filter((kind) => form !== 'http' || !NOT_OVER_HTTP.includes(kind))
}

/** Consecutive seeds go through the kinds in turn, so that any range of them is balanced. */
export function kindOf(seed: number, form: Form): Kind {
  const kinds = kindsOf(form)
  return kinds[(seed - 1) % kinds.length] as Kind
}

/** Draws systems until one has a place for this kind of fault. */
export function drawCase({ form, kind, seed }: CaseId): Case {
  const random = createSeededRandom(`${seed} ${form} ${kind}`, () => 0)
  for (let draws = 0; draws < DRAWS_MAX; draws++) {
    const system = drawSystem(random, form)
    const incident = DRAWS[kind](system, random)
    if (incident === undefined) continue
    // The fault begins anywhere in an interval of the measurements.
    const healthySeconds = 60 + random.int(10)
    return { seed, form, kind, system, ...incident, healthySeconds, faultySeconds: 80 }
  }
  throw new Error(`no system of the form ${form} has a place for ${kind}`)
}

/** Returns all instances that ever run. The operator asks the first, which no step harms. */
export function allInstancesOf({ steps, system }: Pick<Case, 'steps' | 'system'>): Instance[] {
  const later = steps.flatMap((step) => (step.do === 'start' ? [step.instance] : []))
  return [...system.services.flatMap(instancesOf), ...later]
}
