/** Divides a degradation among the nodes on which its work ran, and their storage. */
import {
  type Cases,
  type Fault,
  type FindingPart,
  faults,
  suspected,
} from '../../../core/telemetry/index.ts'
import { accountOfTime, restOf } from '../accounts/time.ts'
import {
  type Degradation,
  type Effect,
  hasTimedOut,
  STORED,
  weightsOf,
} from '../detectors/degradation.ts'
import { delayMsOf } from '../detectors/harm.ts'
import { casesOf, openCasesOf } from './affected-cases.ts'

export interface Places {
  readonly clusterId: string
  readonly nodeIdOf: (name: string) => string | undefined
  /** Returns the cluster of the node with this name. */
  readonly clusterOf?: ((name: string) => string | undefined) | undefined
}

/** Only the nodes with the most affected work are searched for leads. */
const SUSPECTED_NODES_MAX = 3
const SLOW_STORAGE = 'slow storage'
/** These kinds of work wait for another node only in their children. */
const LOCAL: ReadonlySet<string> = new Set(['call', 'route', 'dependency'])
/** One operation is taken to wait for the storage or the event loop at most this often. */
export const DELAYS_PER_OPERATION = 10
/** The time of a handler includes the statements that hand its message out and remove it. */
const STATEMENTS_PER_DELIVERY = 2

export function part(of: string, effect: Fault, share: number, cases?: Cases): FindingPart {
  return { of, effect, share: Math.min(1, share), ...(cases && { cases }) }
}

/** A fault of a node explains the part of the work that ran on it or entered through it. */
export function byNodes(one: Degradation, effect: Effect, places: Places): FindingPart[] {
  const { kind, operation } = one.series
  if (effect === 'surged') return ofOrphans(one, places)
  if (effect === 'larger' || effect === 'other') return []
  const stored = partInStorage(one, effect)
  // An operation that has ended with an error of its own has had all that it needed.
  const mayLack = casesOf(one).ending !== 'error'
  const ofNode = {
    ...(mayLack && STORED.has(kind) && { storage: faults.storageFailing }),
    ...(stored && kind !== 'storage' && { [SLOW_STORAGE]: faults.storageSlow }),
    stalls: faults.loopStalled,
    ...(mayLack && shortagesFor(one, effect)),
    ...(effect === 'losing' && { peers: faults.waitingForPeers }),
  }
  const onNodes = Object.entries(ofNode).flatMap(([name, fault]) =>
    (['node', 'entry'] as const).flatMap((label) =>
      weightsOf(one, label).flatMap(([node, share]) => {
        const id = places.nodeIdOf(node)
        if (id === undefined) return []
        const whole = { ...part(`${name} by ${label}`, fault(id), share), isJoint: true }
        return name === SLOW_STORAGE
          ? { ...whole, ...stored, share: share * (stored?.share ?? 1) }
          : whole
      }),
    ),
  )
  // The row of a handler names the node of its queue, so only its release says where it runs.
  const releases = operation === 'handle' && effect === 'slow' ? weightsOf(one, 'release') : []
  // One blocked statement can hold up a whole line, so only slow operations are counted.
  const inDatabase = effect === 'slow' ? openCasesOf(one, stored?.share) : undefined
  return [
    ...(stored
      ? [{ ...part('database', faults.databaseSlow(places.clusterId), 1, inDatabase), ...stored }]
      : []),
    ...onNodes,
    ...releases.map(([release, share]) => part('releases', faults.releaseBlocking(release), share)),
  ]
}

/** What a route sends after its client has left has no caller, and is known only by its node. */
function ofOrphans({ contributions, series }: Degradation, places: Places): FindingPart[] {
  const orphans = contributions.filter(({ labels }) => labels.caller === undefined)
  const label = series.kind === 'dependency' ? 'node' : 'entry'
  return weightsOf({ contributions: orphans }, label).flatMap(([node, share]) => {
    const id = places.nodeIdOf(node)
    return id === undefined ? [] : part('orphans', faults.orphansAt(id, series), share)
  })
}

/** Returns the ways in which a node that is lost, or at a limit, can have harmed this work. */
function shortagesFor(one: Degradation, effect: Effect): Record<string, (nodeId: string) => Fault> {
  // A node that has recorded a timeout or a failed request was there, but may have been cut off.
  if (effect === 'failing' && hasFailedOutside(one))
    return { limits: faults.limitReached, cuts: faults.nodeCutOff }
  if (effect !== 'slow') return { limits: faults.limitReached, losses: faults.nodeUnavailable }
  // Slow operations have ended too, so their node was there, and has refused them nothing.
  return isInOneProcess(one) ? {} : { cuts: faults.nodeCutOff }
}

/** Whether the work has waited in vain for something that is no part of the fabric. */
function hasFailedOutside(one: Degradation): boolean {
  const { books, error = '', series } = one
  // Without a descriptor, the request has never left the node.
  if (series.kind === 'dependency') return !/\bE[MN]FILE\b/.test(error)
  const usesFabric = books?.now.lines.some(({ line }) => line.isChild && line.kind !== 'dependency')
  return hasTimedOut(one) && isInOneProcess(one) && !usesFabric
}

function isInOneProcess({ isNested, series }: Degradation): boolean {
  return LOCAL.has(series.kind) && series.operation !== 'forward' && !isNested
}

/** Returns the faults of the work's nodes that may delay it, by an amount that is not measured. */
export function suspectsAt(nodeIds: readonly string[], one: Degradation): Fault[] {
  const { ending } = casesOf(one)
  if (ending !== 'slow' && ending !== 'timeout') return []
  const restarts = isInOneProcess(one) ? [] : [faults.nodeRestarting]
  return [faults.memoryShort, faults.limitDelaying, ...restarts].flatMap((fault) =>
    nodeIds.slice(0, SUSPECTED_NODES_MAX).map((id) => suspected(fault(id))),
  )
}

/** Says how much of the effect could be a wait for the storage, and how slow that must be. */
function partInStorage(
  one: Degradation,
  effect: Effect,
): Pick<FindingPart, 'delayMs' | 'share'> | undefined {
  const { books, series } = one
  if (!STORED.has(series.kind)) return undefined
  const delayMs = delayMsOf(one)
  if (series.operation !== 'handle' || effect === 'waiting') return { share: 1, delayMs }
  if (effect !== 'slow' || books === undefined || delayMs === undefined) return undefined
  const terms = accountOfTime(books, series.operation)?.terms ?? []
  // Each step of a run is stored too.
  const statements = terms.reduce(
    (sum, term) => sum + (term.is === 'child' && term.line.kind === 'step' ? term.count.now : 0),
    STATEMENTS_PER_DELIVERY,
  )
  const eachMs = delayMs / 2 / statements
  return { share: Math.min(1, restOf(terms)), delayMs: DELAYS_PER_OPERATION * eachMs }
}
