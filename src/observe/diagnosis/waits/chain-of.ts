/** Finds the activities that a finding or a reader asks about, and returns their chain of waits. */
import { type OpenWait, type StuckWork, waitIds } from '../../../core/telemetry/index.ts'
import {
  isWaitForPool,
  NOTICEABLE_MS,
  WAIT_FOR_HANDLER,
  WAIT_FOR_SOCKET,
  WAIT_FOR_STEP,
  type WaitChain,
  workflowQueue,
} from '../../../core/wire/index.ts'
import { wordedChain } from './chain-wording.ts'
import { followWaits, type Member, memberOf } from './follow-waits.ts'
import { hiddenWaits, hidingPlaces, mayHideWaits } from './hidden-waits.ts'
import type { PlacedActivity, WaitGraph } from './wait-graph.ts'

/**
 * A chain in which nothing has lasted this long shows only that the work is busy, unless a holder
 * makes others wait while it waits itself.
 */
const SHOWN_MS_MIN = 1_000

export function chainOf(graph: WaitGraph, stuck: StuckWork): WaitChain | undefined {
  const start = startOf(graph, stuck)
  if (start.length === 0) return undefined
  const followed = followWaits(graph, start)
  for (const hidden of mayHideWaits(followed) ? hiddenWaits(graph, start, followed) : []) {
    const chain = wordedChain(graph, hidden)
    if (chain.is_cause || chain.is_contended) return chain
  }
  const chain = wordedChain(graph, followed)
  const shownMs = chain.is_contended && chain.end === 'edge' ? NOTICEABLE_MS : SHOWN_MS_MIN
  return chain.is_cause || chain.links.some(({ ms }) => ms >= shownMs) ? chain : undefined
}

/** Returns the ids that the sources must look up before the chain can go further. */
export function wantedFor(graph: WaitGraph, stuck: StuckWork): string[] {
  const start = startOf(graph, stuck)
  const ids =
    stuck.id === undefined
      ? start.flatMap(({ wait }) => wait?.on ?? [])
      : [waitIds.job(queueOf(stuck), stuck.id)]
  const wanted = graph.unknownBehind(ids)
  if (start.length === 0 || !mayHideWaits(followWaits(graph, start))) return wanted
  return [...wanted, ...graph.unknownBehind(hidingPlaces(graph, start), Number.POSITIVE_INFINITY)]
}

function startOf(graph: WaitGraph, stuck: StuckWork): Member[] {
  const { id, kind, name, reason } = stuck
  const member = (activity: PlacedActivity, wait?: OpenWait) => memberOf(graph, activity, wait)
  const holding = (held: string) => graph.holdersOf(held).map(({ activity }) => member(activity))
  const waiting = (isAwaited: (wait: OpenWait) => boolean) =>
    graph.activities().flatMap((activity) => {
      const wait = graph.waitsOf(activity).find(isAwaited)
      return wait === undefined ? [] : member(activity, wait)
    })
  if (id !== undefined) return holding(waitIds.job(queueOf(stuck), id))
  if (kind === 'dependency') {
    const isOfPool = isWaitForPool(reason) || reason === WAIT_FOR_SOCKET
    const ofPool = isOfPool ? waiting((wait) => wait.kind === 'pool' && wait.name === name) : []
    if (ofPool.length > 0) return ofPool
    return waiting((wait) => wait.kind === kind && wait.name === name).map((one) => {
      const [first] = graph.waitsOf(one.activity)
      return first?.kind === 'database' ? { ...one, wait: first } : one
    })
  }
  if (['consumer', 'database', 'limit', 'lock'].includes(kind))
    return waiting((wait) => wait.kind === kind && wait.name === name).filter(
      ({ activity }) => reason === undefined || activity.reason === reason,
    )
  const isStored = kind === 'message' || kind === 'run'
  if (isStored && [undefined, WAIT_FOR_HANDLER, WAIT_FOR_STEP].includes(reason))
    return holding(waitIds.consumers(queueOf(stuck)))
  return graph
    .activities()
    .filter((one) => one.kind === kind && one.name === name && one.reason === reason)
    .filter(({ service = stuck.service }) => service === (stuck.service ?? service))
    .map((one) => member(one))
    .filter(({ activity, wait }) => wait !== undefined || !activity.has_ended)
}

function queueOf({ kind, name }: StuckWork): string {
  return kind === 'run' ? workflowQueue(name) : name
}
