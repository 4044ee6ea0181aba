/** Applies this node's export policies to reports that it gives or relays to another cluster. */
import type { RunningFabric } from '../../host/index.ts'
import type { Hop } from './hop-decisions.ts'
import { ownHop } from './hop-decisions.ts'
import type { HopAnswer, HopReport } from './hop-report.ts'

interface Disclosure {
  /** The node that has written the report. */
  readonly author: Hop
  /** The neighbouring cluster that gets the report. */
  readonly reader: string
  readonly target: string
}

export function disclosed(
  running: RunningFabric,
  answer: HopAnswer,
  { author, reader, target }: Disclosure,
): HopAnswer {
  if ('end' in answer) return answer
  if (answer.report.withheld !== undefined) return { report: withoutTopology(answer.report) }
  const { routes } = running.fabric.routing
  const self = ownHop(running)
  if (target !== self.cluster_id && routes.hides(target, reader))
    return { end: { ...self, reason: 'unseen', detail: 'whose export policy hides the rest' } }
  const { link_state_fault: fault, next, ...report } = answer.report
  // The announcements of an exported route name the clusters on its path anyway.
  const known = [
    reader,
    author.cluster_id,
    report.last_cluster,
    report.is_planned && next?.cluster_id,
  ]
  const isShown = ({ cluster_id: cluster }: Hop): boolean =>
    known.includes(cluster) || !routes.hides(cluster, reader)
  return {
    report: {
      ...report,
      ...(next && isShown(next) && { next }),
      ...(fault &&
        isShown({ ...fault, cluster_id: fault.detail ?? reader }) && { link_state_fault: fault }),
      rejected: report.rejected.filter(({ peer }) => peer === undefined || isShown(peer)),
      neighbors: report.neighbors.filter(isShown),
    },
  }
}

function withoutTopology(report: HopReport): HopReport {
  const { announce_seconds, has_route, hops_max, lifetime_seconds, ttl_seconds, withheld } = report
  return {
    ...(withheld && { withheld }),
    has_route,
    hops_max,
    announce_seconds,
    lifetime_seconds,
    ttl_seconds,
    is_planned: false,
    is_too_far: false,
    rejected: [],
    neighbors: [],
  }
}
