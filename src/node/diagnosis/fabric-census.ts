/**
 * What the nodes of the fabric say of themselves, side by side: those with the name of this one,
 * and their releases where they differ.
 *
 * One node reports the releases for all: the first by its id. It counts since when they differ from
 * the starts of the nodes, so that this outlives its own restarts.
 */
import type { Env } from '../../base/index.ts'
import type { NodeFacts } from '../../telemetry/index.ts'
import { REPORT_FUNCTION } from '../../wire/index.ts'
import { reportIn } from '../management/nodes/node-name.ts'
import { nodeProblem } from '../placement/node-problem.ts'
import type { Fabric } from '../wiring/fabric.ts'

type Census = Pick<NodeFacts, 'namesakes' | 'releases'>

/**
 * How long a census stands, ms, at least, and for each node: of 2,000 nodes it takes milliseconds.
 */
const STANDS_MS = 4_000
const STANDS_EACH_MS = 5
const NODES_NAMED_MAX = 20
/** A node knows the others this long after its start, ms. */
const JUST_STARTED_MS = 10_000

/** Returns the facts as of the last few seconds. */
export function createFabricCensus(
  { clock }: Pick<Env, 'clock'>,
  nodeId: string,
  fabric: Pick<Fabric, 'catalog' | 'membership' | 'peers'>,
): () => Census {
  let census: Census = {}
  let untilMs = Number.NEGATIVE_INFINITY
  const startedMs = clock.monotonic()
  let sharedSince: { readonly name: string; readonly at: number } | undefined

  function take(): Census {
    const nodes = fabric.catalog
      .functionsNamed(REPORT_FUNCTION)
      .filter(({ node_id: id }) => id === nodeId || nodeProblem(fabric, id) === undefined)
      .map(({ node_id: id, tags }) => ({ id, ...reportIn(tags) }))
      .sort((a, b) => (a.id < b.id ? -1 : 1))
    untilMs = clock.monotonic() + Math.max(STANDS_MS, STANDS_EACH_MS * nodes.length)
    return { ...namesakes(nodes), ...releases(nodes) }
  }

  function namesakes(
    nodes: readonly { readonly id: string; readonly name?: string }[],
  ): Pick<Census, 'namesakes'> {
    const name = nodes.find(({ id }) => id === nodeId)?.name
    const others = nodes.filter((node) => node.id !== nodeId && node.name === name)
    if (name === undefined || others.length === 0) {
      sharedSince = undefined
      return {}
    }
    const upMs = clock.monotonic() - startedMs
    // Of two that were there when this node started, it is the younger one.
    if (sharedSince?.name !== name)
      sharedSince = { name, at: clock.wall() - (upMs <= JUST_STARTED_MS ? upMs / 1000 : 0) }
    const ids = others.slice(0, NODES_NAMED_MAX).map(({ id }) => id)
    const silentMs = Math.min(...ids.map(silentMsOf))
    return {
      namesakes: {
        name,
        nodes: ids,
        since: sharedSince.at,
        ...(silentMs < upMs && { answered_at: clock.wall() - silentMs / 1000 }),
      },
    }
  }

  /** Since its last sign of life. */
  function silentMsOf(id: string): number {
    return fabric.peers.sender.isConnected(id) && fabric.membership.stateOf(id) === 'alive'
      ? 0
      : (fabric.catalog.beatAgeMs(id) ?? Number.POSITIVE_INFINITY)
  }

  function releases(
    nodes: readonly { readonly id: string; readonly version?: string }[],
  ): Pick<Census, 'releases'> {
    if (nodes[0]?.id !== nodeId) return {}
    const byRelease = Map.groupBy(nodes, ({ version = '' }) => version)
    byRelease.delete('')
    if (byRelease.size < 2) return {}
    const arrivals = [...byRelease.values()].map((those) =>
      Math.min(...those.map(({ id }) => startOf(id))),
    )
    return {
      releases: {
        nodes: Object.fromEntries(
          [...byRelease].map(([release, those]) => [release, those.map(({ id }) => id)]),
        ),
        since: Math.max(...arrivals),
      },
    }
  }

  /** Unix seconds; of a node that has not said so yet, now. */
  function startOf(id: string): number {
    const report = fabric.catalog.reportOf(id)
    return report === undefined ? clock.wall() : report.epoch / 1000
  }

  return () => {
    if (clock.monotonic() < untilMs) return census
    census = take()
    return census
  }
}
