/** Reads the path of a problem, and its origin, from the walks that have ended at its finding. */
import { callerLabel, callingWork } from '../../../core/base/index.ts'
import { type Finding, faults, faultText, workAt } from '../../../core/telemetry/index.ts'
import {
  isFigure,
  type PathStep,
  type Problem,
  type ProblemOrigin,
} from '../../../core/wire/index.ts'
import { pathStep } from './stated-origin.ts'
import { type Causes, pathFrom } from './walk.ts'

/** Users meet these kinds of work, and the others only through them. */
const ENTRIES: ReadonlySet<string | undefined> = new Set(['route', 'call', 'run', 'message'])
const OF_PROCESS: ReadonlySet<string> = new Set(['resource', 'connection', 'admission'])
/** Work whose traffic has changed has not been harmed by what it uses. */
const OF_TRAFFIC: ReadonlySet<string> = new Set(['work_surged', 'work_stopped'])
const STEPS_MAX = 16

interface Descent {
  readonly start: Finding
  readonly path: readonly PathStep[]
}

/** Returns nothing if the problem harms no measured work. */
export function pathOf(
  root: Finding,
  consequences: readonly Finding[],
  causeOf: Causes<Finding>,
): Pick<Problem, 'origin' | 'path'> {
  const descents = [root, ...consequences]
    .filter(isHarmed)
    .map((start) => ({ start, path: distinct(descentFrom(start, causeOf)) }))
  const inner = new Set(descents.flatMap(({ path }) => path.slice(1).map(callerLabel)))
  const isInner = ({ path: [first] }: Descent) => Number(inner.has(callerLabel(first as PathStep)))
  // The callee of a flood leads up to its origin, so its own descent lacks that.
  const lacksRoot = ({ start }: Descent) =>
    Number(
      isHarmed(root) && downwardFrom(start, causeOf).at(-1) !== pathFrom(start, causeOf).at(-1),
    )
  const [descent] = descents.sort(
    (a, b) => lacksRoot(a) - lacksRoot(b) || isInner(a) - isInner(b) || mostHarmedFirst(a, b),
  )
  if (descent === undefined) return {}
  // A rule does not know the service of its work, but another finding may.
  const known = [
    ...descents.flatMap(({ path }) => path),
    ...consequences.flatMap(({ origin }) => origin?.step ?? []),
  ]
  const withService = (step: PathStep) => distinct([step, ...known])[0] as PathStep
  const path = descent.path.slice(-STEPS_MAX).map(withService)
  if (root.code === 'work_surged') return { path, origin: { is: 'load', step: stepOf(root) } }
  if (isHarmed(root)) {
    const origin: ProblemOrigin = root.origin ?? { is: 'work', step: stepOf(root) }
    return { path, origin: { ...origin, step: withService(origin.step) } }
  }
  if (isAboutWay(root)) return { path, origin: { is: 'link', step: path.at(-1) as PathStep } }
  const is = root.nodes?.length || root.subject === root.node ? 'instance' : 'work'
  return { path, origin: { is, step: path.at(-1) as PathStep } }
}

/** Whether the finding is about the network between two clusters. */
export function isAboutWay({ causes = [] }: Finding): boolean {
  return causes.some(({ fault }) => fault === 'way')
}

function isHarmed(finding: Finding): boolean {
  const { code, work } = finding
  return (
    work !== undefined && !OF_PROCESS.has(work.kind) && !OF_TRAFFIC.has(code) && !isFigure(finding)
  )
}

function downwardFrom(start: Finding, causeOf: Causes<Finding>): Finding[] {
  const all = pathFrom(start, causeOf)
  const turn = all.findIndex((stop, index) => isUpward(stop, all[index + 1]))
  return turn < 0 ? all : all.slice(0, turn + 1)
}

/** Returns the harmed work on a walk, as far as that goes down. */
function descentFrom(start: Finding, causeOf: Causes<Finding>): PathStep[] {
  const stops = downwardFrom(start, causeOf)
  const harmed = stops.filter(isHarmed)
  const [caller] = start.work?.kind === 'dependency' ? callersOf(start) : []
  const steps = stops.flatMap((stop) => {
    if (!isHarmed(stop)) return unservedWorkOf(stop)
    const stated = statedStepOf(stop, harmed[harmed.indexOf(stop) - 1])
    const next = harmed[harmed.indexOf(stop) + 1]
    // A stall of the caller's own process makes its edges look slow.
    if (!next && hasStalled(stops.at(-1) as Finding, stop))
      return stop.work?.kind === 'dependency' && (caller || harmed.length > 1) ? [] : [stepOf(stop)]
    if (stated === undefined) return [stepOf(stop)]
    // A callee that has no finding is on the path if the next stop names it as a caller.
    const isOnPath =
      !next || callersOf(next).some((one) => callerLabel(one) === callerLabel(stated))
    // The address through which a callee is reached is no place of its own.
    return [
      ...(stop.work?.kind === 'dependency' ? [] : [stepOf(stop)]),
      ...(isOnPath ? [stated] : []),
    ]
  })
  return caller ? [caller, ...steps] : steps
}

function hasStalled(root: Finding, { node }: Finding): boolean {
  return root.causes?.map(faultText).includes(faultText(faults.loopStalled(node))) === true
}

/** The finding of an address mixes all its callers, so the route that this one asks comes first. */
function statedStepOf(
  { origin, work }: Finding,
  caller: Finding | undefined,
): PathStep | undefined {
  if (origin === undefined || origin.is === 'undecided') return undefined
  const asked = work?.kind === 'dependency' ? caller?.origin?.step : undefined
  return asked?.kind === 'route' && asked.service === origin.step.service ? asked : origin.step
}

/** Returns the work that waits for the bad operations of a finding, the most affected first. */
function callersOf({ causes = [] }: Finding): PathStep[] {
  return causes
    .filter(({ fault }) => fault === 'nested-failing' || fault === 'nested-delayed')
    .map(({ subject = '' }) => pathStep(callingWork(subject)))
}

/** A rule may state that some work cannot be reached, such as the function of a lost node. */
function unservedWorkOf({ causes = [] }: Finding): PathStep[] {
  const [work, ...others] = causes.flatMap((one) => (one.fault === 'failed' && workAt(one)) || [])
  return work && others.length === 0 ? [pathStep(work)] : []
}

function isUpward({ parts = [] }: Finding, next: Finding | undefined): boolean {
  const faults = new Set(next?.causes?.map(faultText))
  return parts.find(({ effect }) => faults.has(faultText(effect)))?.isUpward === true
}

/** The order does not depend on that of the reports, so all nodes show the same path. */
function mostHarmedFirst(a: Descent, b: Descent): number {
  const isEntry = ({ start }: Descent) => Number(ENTRIES.has(start.work?.kind))
  const harm = ({ start }: Descent) => start.work?.harm ?? 0
  const labels = ({ path }: Descent) => path.map(callerLabel).join()
  return (
    isEntry(b) - isEntry(a) ||
    Math.min(2, b.path.length) - Math.min(2, a.path.length) ||
    harm(b) - harm(a) ||
    b.path.length - a.path.length ||
    (labels(a) < labels(b) ? -1 : 1)
  )
}

function stepOf({ service, subject, work }: Finding): PathStep {
  return pathStep({
    kind: work?.kind ?? '',
    name: work?.name ?? subject,
    service: work?.service ?? service,
  })
}

/** Several findings may be about one piece of work. The step that has its service is kept. */
function distinct(steps: readonly PathStep[]): PathStep[] {
  return [...Map.groupBy(steps, callerLabel).values()].map(
    (alike) => alike.find(({ service }) => service !== undefined) ?? (alike[0] as PathStep),
  )
}
