/**
 * This node's answers about itself, for its own dashboard and for those of other nodes
 * (node-queries.ts).
 */

import { commands, type Refusal } from '../../../core/telemetry/index.ts'
import type { CallOutcomeKind, RefusalRow } from '../../../core/wire/index.ts'
import type { ResolveQuestion } from '../../../observe/http-api/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import { answerHop, type HopQuestion } from '../../diagnosis/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { debugSnapshot } from '../../host/index.ts'
import type { ActionAnswers } from '../actions/action-orders.ts'
import { ownCallOf, type StorySources, storyOf } from '../calls/call-story.ts'
import type { AcknowledgementAnswers } from '../common/shared-acknowledgements.ts'
import type { AuditAnswers } from '../fabric/fabric-audit.ts'
import type { ClientAnswers } from '../fabric/fabric-clients.ts'
import type { TokenAnswers } from '../fabric/fabric-tokens.ts'
import type { LifetimeAnswers } from '../gaps/lifetimes.ts'
import type { ChartQuestion } from '../history/charts.ts'
import type { JobAnswers } from '../jobs/own-jobs.ts'
import { nodeDetail, sightingsOf } from '../nodes/node-detail.ts'
import type { LogAnswers } from '../nodes/node-logs.ts'
import type { SettingsAnswers } from '../nodes/node-settings.ts'
import { messageAnswers } from '../queues/queue-messages.ts'
import type { WaitAnswers } from '../waits/cluster-waits.ts'
import type { WorkAnswers } from '../work/own-work.ts'
import type { NodeRecords } from './node-records.ts'
import { ownSystemAnswers } from './own-system-answers.ts'
import { resolutionOf, routeAnswerOf } from './resolutions.ts'

/** The query handlers, by query name. */
export type SelfAnswers = ReturnType<typeof selfAnswers>

const CALLS_MAX = 200
/** A call is assumed to be refused within this time of its start. */
const REFUSED_SECONDS = 2

export function selfAnswers(
  running: RunningFabric,
  meters: Meters,
  records: NodeRecords,
  orders: ActionAnswers &
    AcknowledgementAnswers &
    AuditAnswers &
    ClientAnswers &
    JobAnswers &
    LifetimeAnswers &
    LogAnswers &
    SettingsAnswers &
    TokenAnswers &
    WaitAnswers &
    WorkAnswers,
) {
  const { refusals, systems } = running.host
  const { examples } = running.host.work
  const { charts, details, history, queues, table, work } = records
  const { clusterId, explain, fabric, name, nameOf, nodeId } = details
  const stories: StorySources = {
    nodeId,
    nameOf,
    eventsOf: (id) => meters.events.story(id),
    listed: (id) => examples.listed().find(({ span }) => span.id === id),
  }

  /** Converts refusals into rows, each with its last caller if that is still known. */
  function refusalRows(refused: readonly Refusal[]): RefusalRow[] {
    const latest =
      refused.length === 0 ? [] : examples.listed().filter(({ outcome }) => outcome === 'refused')
    return refused.map(({ count, detail, first_at, last_at, reason, subject }) => {
      const call = latest.find(
        ({ span }) => span.name === subject && Math.abs(span.at - last_at) < REFUSED_SECONDS,
      )
      return {
        code: reason,
        text: detail,
        count,
        caller: call?.caller ?? null,
        since: first_at,
        last_at,
      }
    })
  }

  return {
    detail() {
      const row = table.row(nodeId)
      return row && nodeDetail(details, row)
    },
    debug: () => debugSnapshot(running, name),
    sightings: (id: string) => sightingsOf(details, id),
    route(to: string) {
      const explanation = explain.route(to)
      if (explanation.verdict === 'unknown') return undefined
      const from = { cluster_id: clusterId, name }
      return routeAnswerOf(explanation, fabric.routing.explain(to), from, to)
    },
    hop: (question: HopQuestion, askingCluster?: string) =>
      answerHop(running, question, askingCluster),
    resolve({ kind, name: subject, resource, version }: ResolveQuestion) {
      const wanted = {
        version_constraint: version || null,
        resources: resource ? [resource] : [],
        function_id: null,
        target_cluster: null,
      }
      if (kind !== 'function') {
        const explanation = explain[kind](subject)
        if (explanation.verdict === 'unknown') return undefined
        return resolutionOf(kind, explanation, [], [], nameOf)
      }
      const explanation = explain.function(subject, wanted)
      const refused = refusals.of('call', subject)
      if (explanation.verdict === 'unknown' && refused.length === 0) return undefined
      const callers = history.callersOf(subject).map((row) => ({ ...row, node_id: nodeId }))
      const answer = resolutionOf(kind, explanation, refusalRows(refused), callers, nameOf)
      // This CLI command answers the same question.
      const command = commands.explainFunction(subject, wanted)
      return { ...answer, commands: [...new Set([command, ...answer.commands])] }
    },
    functions: work.functions,
    topics: work.topics,
    queues: () => queues.rows(),
    queue: (id: string) => queues.detail(id),
    queueShare: (id: string) => queues.share(id),
    ...messageAnswers(running),
    calls: (outcome: CallOutcomeKind | undefined) =>
      examples
        .listed()
        .filter((call) => outcome == null || call.outcome === outcome)
        .slice(0, CALLS_MAX)
        .map((call) => ownCallOf(stories, call)),
    story: (id: string) => storyOf(stories, id),
    spans: (ids: readonly string[]) =>
      examples.find(ids).map((span) => ({ ...span, node_id: nodeId })),
    // For a system scope, the caller queries each node for that node's own values.
    timeline: (question: ChartQuestion) =>
      charts.timeline(
        question.scope.startsWith('system:') ? { ...question, scope: `node:${nodeId}` } : question,
      ),
    ...ownSystemAnswers(details, systems),
    ...orders,
  }
}
