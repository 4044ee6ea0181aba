/**
 * Compares what the nodes of the fabric report about themselves. It finds nodes that have the same
 * name as this one, and lists the releases in use if they differ.
 *
 * Only the node with the lowest id reports the releases. It derives the time since which they
 * differ from the nodes' start times, so that the value survives its own restarts.
 */
import type { Env } from '../../../core/base/index.ts'
import type { NodeFacts } from '../../../core/telemetry/index.ts'
import { reportIn } from '../../../core/telemetry/index.ts'
import { REPORT_FUNCTION } from '../../../core/wire/index.ts'
import type { Fabric } from './fabric.ts'
import { nodeProblem } from './node-problem.ts'

type Census = Pick<NodeFacts, 'namesakes' | 'releases'>

/**
 * How long a census is cached: a minimum, and a time per node. A census of 2,000 nodes takes
 * milliseconds.
 */
const STANDS_MS = 4_000
const STANDS_EACH_MS = 5
const NODES_NAMED_MAX = 20
/** The time that a node needs after its start to learn about the other nodes. */
const JUST_STARTED_MS = 10_000

/** Returns a function that yields the census, which may be a few seconds old. */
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
    // If the other node already existed when this node started, the name has been shared since this
    // node's start.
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

  /** Returns the time since the node's last sign of life. */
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

  /**
   * Returns a node's start time in Unix seconds, or the current time if the node has not reported
   * it yet.
   */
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
