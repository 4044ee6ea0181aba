/**
 * Rules for several nodes that are lost at once. The nodes of one site rarely all crash within a
 * minute; more likely the network or a shared dependency failed. Each side of a partition sees the
 * other vanish, so each reports how much of the fabric it still sees.
 */

import {
  commands,
  duration,
  type Examination,
  type Fault,
  faults,
  LOST_TOGETHER_SECONDS,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'
import { type Loss, lossesIn } from './lost-nodes.ts'
import { causesOfLoss } from './reachability.ts'
import { isForwarded } from './routes.ts'
import { severityOf } from './vanished-nodes.ts'

interface LostTogether {
  readonly exam: Examination
  readonly losses: readonly Loss[]
  /** The seconds between the first loss and the last. */
  readonly within: number
}

const common = {
  node: ({ losses }: LostTogether) => losses[0]?.node ?? '',
  evidence: ({ losses }: LostTogether) => losses.flatMap(({ evidence }) => evidence.slice(0, 1)),
  // The way in which a dial fails distinguishes a silent network from a host that is up.
  command: ({ losses }: LostTogether) => commands.explainPeer(losses[0]?.node ?? ''),
  nodes: ({ losses }: LostTogether) => losses.map(({ node }) => node),
  since: ({ losses }: LostTogether) => Math.min(...losses.map(({ since }) => since)),
  refutedBy: ({ losses }: LostTogether) => losses.map(({ node }) => node),
} as const

/** The old addresses of a node that keeps crashing do not answer either, but are no partition. */
function unreplaced(exam: Examination): Loss[] {
  return lossesIn(exam).filter(({ replacedBy }) => replacedBy === undefined)
}

/**
 * Counts a node that keeps crashing once, at the address that it lost last. A live successor does
 * not rule out a partition, because it may be a replica that was added on this side.
 */
function latestLosses(exam: Examination): Loss[] {
  const losses = lossesIn(exam)
  const lost = new Set(losses.map(({ node }) => node))
  return losses.filter(({ replacedBy }) => replacedBy === undefined || !lost.has(replacedBy))
}

function causesOf({ exam, losses }: LostTogether): Fault[] {
  return losses.flatMap(({ node }) => [faults.nodeUnavailable(node), ...causesOfLoss(exam, node)])
}

/**
 * Groups losses that happened together. Returns undefined if there are fewer than two, or if they
 * are so far apart that they may be unrelated.
 */
function lostTogether(exam: Examination, losses: readonly Loss[]): LostTogether | undefined {
  const times = losses.map(({ since }) => since)
  const within = Math.max(...times) - Math.min(...times)
  return losses.length < 2 || within > LOST_TOGETHER_SECONDS ? undefined : { exam, losses, within }
}

/** Returns how much of the fabric this side still sees, or undefined if no node was examined. */
function viewOf(exam: Examination): { readonly seen: number; readonly total: number } | undefined {
  const [by] = exam.nodes
  if (by === undefined) return undefined
  const { failed, total } = by.members
  // Also subtract lost nodes that failure detection has not declared dead yet.
  const lost = lossesIn(exam).filter(({ sightings }) => sightings.some((one) => one.by === by))
  return { seen: total - Math.max(failed, lost.length), total }
}

function viewText(exam: Examination): string {
  const view = viewOf(exam)
  return view === undefined ? '' : ` This side sees ${view.seen} of ${view.total} nodes.`
}

function isMinority(exam: Examination): boolean {
  const view = viewOf(exam)
  return view !== undefined && view.seen * 2 < view.total
}

export const clusterLost = rule({
  code: 'cluster_lost',
  find: (exam: Examination) =>
    [...Map.groupBy(unreplaced(exam), ({ cluster }) => cluster)].flatMap(([cluster, losses]) => {
      if (cluster === undefined || !isOutOfReach(exam, cluster, losses.length)) return []
      const together = lostTogether(exam, losses)
      if (together === undefined) return []
      return [
        { ...together, cluster, isDown: losses.every(({ address }) => address === 'refused') },
      ]
    }),
  severity: 'critical',
  ...common,
  subject: ({ cluster }) => cluster,
  summary: ({ cluster, exam, isDown, losses, within }) => {
    const all = losses.length === 2 ? 'both' : `all ${losses.length}`
    const time = duration(Math.max(1, within))
    return isDown
      ? `Cluster ${cluster} is down: the processes of ${all} its nodes ended within ${time}.`
      : `Cluster ${cluster} is unreachable: ${all} of its nodes were lost within ${time}.${viewText(exam)}`
  },
  subjects: ({ cluster }) => [subjects.cluster(cluster)],
  remedy: ({ cluster, isDown }) =>
    isDown
      ? 'Find out why they stopped at the same time (a deployment, a full disk, a lack of memory), and start them again.'
      : `Check the network to cluster ${cluster} first (firewall, VPN, addresses), then its machines. Its nodes come back by themselves once they can be reached.`,
  causes: (lost) => [faults.clusterLost(lost.cluster), ...causesOf(lost)],
  effects: ({ losses }) => losses.map(({ node }) => faults.nodeCutOff(node)),
})

/**
 * Returns whether a cluster is unreachable for the nodes of other clusters: all of its nodes that
 * they know are lost. If they know none, as behind a hub, it is unreachable when no route leads
 * there.
 */
function isOutOfReach({ nodes }: Examination, cluster: string, lost: number): boolean {
  return nodes.every(({ cluster_id: own, routes }) => {
    const destination = routes.destinations.find(({ cluster_id }) => cluster_id === cluster)
    if (own === cluster) return false
    if (destination === undefined) return true
    return destination.nodes === 0 ? !isForwarded(destination) : destination.nodes <= lost
  })
}

/**
 * Reports nodes that were lost at once and whose addresses do not respond, unless they are exactly
 * the nodes of one other cluster.
 */
export const nodesCutOff = rule({
  code: 'nodes_cut_off',
  find: (exam: Examination) => {
    const silent = latestLosses(exam).filter(isCutOff)
    const together = lostTogether(exam, silent)
    if (together === undefined) return []
    const clusters = new Set(silent.map(({ cluster }) => cluster))
    const [cluster] = clusters
    const isOneCluster =
      clusters.size === 1 && cluster !== undefined && isOutOfReach(exam, cluster, silent.length)
    return isOneCluster ? [] : [{ ...together, place: placeOf(silent) }]
  },
  severity: ({ exam, losses }) =>
    isMinority(exam) || losses.some((loss) => severityOf(loss) === 'critical')
      ? 'critical'
      : 'warning',
  ...common,
  subject: ({ place }) => place ?? 'the fabric',
  summary: ({ exam, losses, place, within }) =>
    `${losses.length} nodes${place === undefined ? '' : ` of ${place}`} were lost within ${duration(Math.max(1, within))}, and nothing answers at their addresses.${viewText(exam)}`,
  subjects: [],
  remedy: ({ exam, place }) =>
    `Check the network ${isMinority(exam) ? 'of this side' : `to ${place ?? 'them'}`} first (cable, switch, firewall, VPN), then ${place === undefined ? 'their machines' : 'the machines there'}. The nodes come back by themselves once they can be reached.`,
  causes: (lost) => [...lost.losses.map(({ node }) => faults.nodeCutOff(node)), ...causesOf(lost)],
  effects: ({ losses }) => [
    faults.nodeReplaced(losses.reduce((a, b) => (b.since > a.since ? b : a)).node),
  ],
})

/**
 * Returns whether the loss looks like a network cut. If only the process had exited, the host's
 * kernel would have closed the link or refused the next connection.
 */
function isCutOff({ address, sightings }: Loss): boolean {
  return (
    address === 'unanswered' || (address === undefined && sightings.some(({ peer }) => peer.linked))
  )
}

/** Returns the host or region that all lost nodes share, if there is one. */
function placeOf(losses: readonly Loss[]): string | undefined {
  const hosts = new Set(losses.map(({ node }) => hostOf(node)))
  if (hosts.size === 1) return `host ${[...hosts][0]}`
  const regions = new Set(
    losses.flatMap(({ sightings }) => sightings.map(({ peer }) => peer.lost?.region)),
  )
  const [region] = regions
  return regions.size === 1 && region !== undefined ? `region ${region}` : undefined
}

function hostOf(nodeId: string): string {
  return nodeId.replace(/^\w+:\/\//, '').replace(/:\d+$/, '')
}
