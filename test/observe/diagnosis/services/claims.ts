/** Compares what one problem says with the truth. It reads only what an operator can read. */
import type { Problem } from '../../../../src/core/wire/index.ts'
import { type Clue, chainOf, isIn } from '../incidents/harness/judge.ts'
import { allInstancesOf, type Case } from './draw-case.ts'
import type { Origin, Place } from './fault-kinds.ts'
import { ADDRESSES, isWatched, serviceNamed } from './system.ts'

type Known = Pick<Case, 'origins' | 'steps' | 'system'>

const PRODUCTS = { database: [/PostgreSQL/], redis: [/Redis/], provider: [] } as const
const UNDOING = /roll(?:ed|ing)?(?: \S+){0,3} back|rollback|\bundo\b|\brevert/i
const RESTARTING = /\brestart|\bstart (?:\S+ ){1,3}again/i
const NO_RESTART = /no restart|(?:not|never) (?:restart|roll)/i
const CHANGE = /\bafter\b.*\b(?:change|release|deploy)/i

/** Whether the problem is about this place, and its sentence says so too. */
export function isAt(problem: Problem, place: Place, known: Known): boolean {
  const isNamed = namesOf(place, known).every((clues) => clues.some(isIn(problem.summary)))
  return isNamed && pointsAt(problem, place, known)
}

export function namesKind(problem: Problem, { kind }: Origin): boolean {
  return kind.every(isIn([problem.summary, ...chainOf(problem)].join('\n')))
}

/** Returns the sentences of the advice that would roll back or restart a healthy service. */
export function harmfulAdvice(problem: Problem, known: Known): string[] {
  const culprits = known.origins.map(({ culprit }) => culprit)
  return [...sentencesOf(problem.remedy), problem.command].filter((advice) => {
    if (NO_RESTART.test(advice) || !(UNDOING.test(advice) || RESTARTING.test(advice))) return false
    const targets = targetsOf(advice, problem, known)
    // Advice without a target applies to the problem's place, which may be a store.
    return targets.length === 0
      ? !known.origins.some(({ place }) => isAt(problem, place, known))
      : targets.some((service) => !culprits.includes(service))
  })
}

/**
 * Whether the problem only reports the end of watched instances that a deploy has replaced. Their
 * nodes cannot say goodbye, so they look as if they had crashed.
 */
export function isAboutReplaced(problem: Problem, known: Known): boolean {
  const replaced = replacedIn(known)
  const nodes = problem.subjects.filter(({ kind }) => kind === 'node').map(({ id }) => id)
  const isOfWork = problem.work !== undefined || problem.origin !== undefined
  return !isOfWork && nodes.length > 0 && nodes.every((node) => replaced.includes(node))
}

/** Such an alert can fire a moment before it belongs to its problem. */
export function isAlertOfReplaced(message: string, known: Known): boolean {
  return /vanished/.test(message) && replacedIn(known).some(isIn(message))
}

function replacedIn({ steps, system }: Known): string[] {
  return steps.flatMap((step) =>
    step.do === 'stop' && isWatched(system, serviceNamed(system, step.instance.service))
      ? [step.instance.name]
      : [],
  )
}

/** The sentence must have one clue of each list. */
function namesOf(place: Place, known: Known): (readonly Clue[])[] {
  switch (place.is) {
    case 'store':
      return [[ADDRESSES[place.store], ...PRODUCTS[place.store]]]
    case 'instance':
      return serviceNamed(known.system, place.service).replicas > 1
        ? [[place.instance]]
        : [cluesOf(place.service, known)]
    case 'link':
      return [cluesOf(place.service, known), cluesOf(place.callee, known)]
    case 'queries': {
      const tables = known.system.services.flatMap(({ table }) => table ?? [])
      const own = serviceNamed(known.system, place.service).table ?? []
      // The server is the place only if no healthy service uses it too.
      const server = tables.length === 1 ? [ADDRESSES.database, ...PRODUCTS.database] : []
      return [[...cluesOf(place.service, known), own, ...server].flat()]
    }
    case 'caller':
    case 'entry':
    case 'service':
      return [cluesOf(place.service, known)]
  }
}

/** A route identifies its service only if no other has it. An address of a balancer never does. */
function cluesOf(service: string, known: Known): string[] {
  const { work } = serviceNamed(known.system, service)
  const isUnique = known.system.services.filter((one) => one.work === work).length === 1
  const instances = allInstancesOf(known).filter((one) => one.service === service)
  return [service, ...instances.map(({ name }) => name), ...(isUnique ? [work] : [])]
}

function pointsAt(problem: Problem, place: Place, known: Known): boolean {
  const { origin, path = [] } = problem
  if (origin === undefined) return hasSubjectAt(problem, place, known)
  if (origin.is === 'undecided') return false
  const isOf = (service: string, step: typeof origin.step | undefined): boolean =>
    step !== undefined && cluesOf(service, known).includes(step.service ?? step.name)
  const isStore = (store: keyof typeof ADDRESSES): boolean =>
    origin.step.name.includes(ADDRESSES[store])
  const isLink = (from: string, to: string): boolean =>
    origin.is === 'link' && isOf(to, origin.step) && isOf(from, path.at(-2))
  const isInside = (service: string): boolean => origin.is !== 'link' && isOf(service, origin.step)
  switch (place.is) {
    case 'store':
      return origin.is !== 'load' && isStore(place.store)
    case 'entry':
      return origin.is === 'load' && isOf(place.service, origin.step)
    case 'link':
      return isLink(place.service, place.callee)
    case 'caller':
      return isInside(place.service) || isLink(place.service, place.callee)
    case 'queries':
      return isInside(place.service) || (origin.is !== 'load' && isStore('database'))
    case 'instance':
    case 'service':
      return origin.is !== 'load' && isInside(place.service)
  }
}

/** A problem without an origin, such as a node that is down, blames its subject. */
function hasSubjectAt({ nodes, subject, work }: Problem, place: Place, known: Known): boolean {
  if (place.is === 'store') return subject === ADDRESSES[place.store]
  if (place.is === 'queries' && subject === ADDRESSES.database) return true
  const services = place.is === 'link' ? [place.service, place.callee] : [place.service]
  const names = services.flatMap((one) => [
    ...cluesOf(one, known),
    serviceNamed(known.system, one).work,
  ])
  const isOfNodes = (work === undefined || work.kind === 'resource') && nodes.length > 0
  return names.includes(subject ?? '') || (isOfNodes && nodes.every((one) => names.includes(one)))
}

/** Returns the services to which a reader would apply the advice. */
function targetsOf(advice: string, problem: Problem, known: Known): string[] {
  const { origin, subject, summary } = problem
  const changes = UNDOING.test(advice) ? sentencesOf(summary).filter((one) => CHANGE.test(one)) : []
  const texts = [advice, changes.join('\n'), origin?.step.service ?? '', subject ?? '']
  const namedIn = (text: string): string[] =>
    known.system.services
      .map(({ name }) => name)
      .filter((name) => cluesOf(name, known).some(isIn(text)))
  return texts.map(namedIn).find((services) => services.length > 0) ?? []
}

function sentencesOf(text: string): string[] {
  return text.split(/(?<=\.) (?=[A-Z])/)
}
