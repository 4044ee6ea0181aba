/** Finds the nodes and times that an answer lacks, by comparing who ran with who has answered. */
import type { Clock } from '../../../core/base/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { DataGap, Gaps } from '../../../core/wire/index.ts'
import type { TimeRange, WorkFilter } from '../../../observe/http-api/index.ts'
import type { Asking } from '../../host/index.ts'
import { joinGaps } from '../work/gap-list.ts'
import type { OwnWork, WorkAnswers } from '../work/own-work.ts'
import { CHANGES_KEPT_SECONDS } from '../work/stored-history.ts'
import { floorTo } from '../work/work-history.ts'
import { type HeldChanges, keptHistories } from './kept-histories.ts'
import type { Lifetime, Lifetimes } from './lifetimes.ts'

export interface FabricGapsDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly clusterId: string
  readonly lifetimes: Pick<Lifetimes, 'all' | 'learnEarlier'>
  readonly history: Pick<OwnWork, 'answers'>
  readonly asking: Asking<WorkAnswers>
}

/** Which of the other nodes a question has reached. */
interface Reach {
  readonly answered: readonly { readonly nodeId: string }[]
  /** The ids of the nodes that were left out, because a question goes to a limited number. */
  readonly skipped: readonly string[]
}

type Scope = TimeRange & Pick<WorkFilter, 'cluster' | 'node'>

interface Survey {
  readonly all: readonly Lifetime[]
  readonly answered: ReadonlySet<string>
  readonly skipped: ReadonlySet<string>
  /** The lifetimes in the scope that did not answer for themselves. */
  readonly absent: readonly { readonly lifetime: Lifetime; readonly gap: DataGap }[]
}

/** A node that stays out of reach is assumed to have worked on for this long. */
const UNREACHABLE_SECONDS = 3_600
/** An interval is assumed to be in the storage this long after its end. */
const SAVING_SECONDS = 2
/** Whole hours let all readers share one answer, and allow for clocks that are ahead. */
const HOUR_SECONDS = 3_600

export class FabricGaps {
  readonly #deps: FabricGapsDeps

  constructor(deps: FabricGapsDeps) {
    this.#deps = deps
  }

  /**
   * Returns the gaps of data that ends with its process, such as calls and traces.
   * @param stored The instance ids of the processes whose data was read from a storage.
   */
  async ofMemory(scope: Scope, reach: Reach, stored: readonly string[] = []): Promise<Gaps> {
    const { absent } = await this.#survey(scope, reach)
    const unread = absent.filter(({ lifetime }) => !stored.includes(lifetime.instanceId))
    return joinGaps({ gaps: unread.map(({ gap }) => gap) })
  }

  /** Returns the gaps of measurements and changes, which another process may have taken over. */
  async ofHistory(scope: Scope, reach: Reach): Promise<Gaps> {
    const survey = await this.#survey(scope, reach)
    const absent = survey.absent.filter(({ lifetime }) => !hasStoppedIdle(lifetime))
    const ended = absent.map(({ lifetime }) => lifetime).filter(({ end }) => end)
    const ofClusters = [...Map.groupBy(ended, ({ clusterId }) => clusterId)].map(
      async ([cluster, some]) => {
        const members = survey.all.filter(({ clusterId }) => clusterId === cluster)
        const held = await this.#changes(members, Math.min(...some.map((one) => one.since)), survey)
        const known = members.filter(({ end, nodeId }) => end || survey.answered.has(nodeId))
        return [...keptHistories(known, held)]
      },
    )
    const kept = new Set((await Promise.all(ofClusters)).flat())
    const gaps = absent.flatMap(({ gap, lifetime }) =>
      kept.has(lifetime) ? unsavedPart(gap, lifetime) : [gap],
    )
    return joinGaps({ gaps })
  }

  async #survey(scope: Scope, reach: Reach): Promise<Survey> {
    const { lifetimes, nodeId: self } = this.#deps
    const answered = new Set([self, ...reach.answered.map(({ nodeId }) => nodeId)])
    const skipped = new Set(reach.skipped)
    await lifetimes.learnEarlier((id) => answered.has(id))
    const all = lifetimes.all()
    const running = new Map(all.filter(({ end }) => !end).map((one) => [one.nodeId, one]))
    const reasonOf = ({ end, name, nodeId }: Lifetime): string => {
      if (running.get(nodeId)?.name !== name) return end?.how === 'stopped' ? 'stopped' : 'down'
      if (answered.has(nodeId)) return 'restarted'
      return skipped.has(nodeId) ? 'not_asked' : 'no_answer'
    }
    const absent = all
      .filter((one) => one.end !== undefined || !answered.has(one.nodeId))
      .map((one) => ({ one, until: lastWorkOf(one, running.get(one.nodeId)) }))
      .filter(({ one, until }) => isIn(scope, one) && until > scope.since)
      .map(({ one, until }) => ({
        lifetime: one,
        gap: {
          ...{ node: one.name, node_id: one.nodeId, cluster_id: one.clusterId },
          ...(one.service && { service: one.service }),
          reason: reasonOf(one),
          since: Math.floor(Math.max(one.since, scope.since)),
          until: Math.ceil(Math.min(until, scope.until)),
        },
      }))
    return { all, answered, skipped, absent }
  }

  /** Reads the changes that the answering members of a cluster hold. */
  async #changes(members: readonly Lifetime[], from: number, survey: Survey): Promise<HeldChanges> {
    const { asking, clock, clusterId, history, nodeId: self } = this.#deps
    const now = clock.wall()
    const range = {
      since: floorTo(from - 60, 60),
      until: floorTo(now, HOUR_SECONDS) + 2 * HOUR_SECONDS,
      withStops: true,
    }
    const ids = members.filter(({ end }) => !end).map(({ nodeId }) => nodeId)
    const asked = ids.filter((id) => id !== self && survey.answered.has(id))
    const given = await asking.askAll(asked, 'workChanges', range)
    const own = ids.includes(self) ? history.answers.workChanges(range, clusterId) : []
    return {
      since: Math.max(range.since, now - CHANGES_KEPT_SECONDS),
      lists: [own, ...given.map(({ answer }) => answer)],
      isPartial: given.length < asked.length || ids.some((id) => survey.skipped.has(id)),
    }
  }
}

function isIn({ cluster, node, until }: Scope, { clusterId, name, since }: Lifetime): boolean {
  return since < until && (cluster ?? clusterId) === clusterId && (node ?? name) === name
}

/** A crash loses the running interval, and the one before it if that was still being written. */
function unsavedPart(gap: DataGap, { end, seenAt }: Lifetime): DataGap[] {
  if (end === undefined || end.how === 'stopped') return []
  const since = Math.max(gap.since, floorTo(seenAt - SAVING_SECONDS, WORK_INTERVAL_SECONDS))
  const until = Math.min(gap.until, Math.ceil(end.at))
  return since < until ? [{ ...gap, since, until }] : []
}

/** An idle node without storage hands nothing over, because it has nothing to lose. */
function hasStoppedIdle({ end, hasRunCalls, historyIn }: Lifetime): boolean {
  return end?.how === 'stopped' && historyIn === 'memory' && !hasRunCalls
}

/** @param successor What runs at the same address now. */
function lastWorkOf({ end, since }: Lifetime, successor: Lifetime | undefined): number {
  if (end === undefined) return Number.POSITIVE_INFINITY
  const until = end.at + (end.how === 'unreachable' ? UNREACHABLE_SECONDS : 0)
  return Math.max(since, Math.min(until, successor?.since ?? until))
}
