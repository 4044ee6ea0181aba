/**
 * Answers that combine data from several nodes. Each query goes to the nodes that can answer it,
 * and late responses are omitted.
 */

import type { Clock } from '../../../core/base/index.ts'
import type {
  Gaps,
  NodeDetail,
  NodeRow,
  RefusalRow,
  Resolution,
  RouteAnswer,
  Timeline,
} from '../../../core/wire/index.ts'
import { gapSentences } from '../../../core/wire/index.ts'
import {
  type CallStory,
  type ManagementViews,
  RequestRefusal,
} from '../../../observe/http-api/index.ts'
import { AnnouncedReports, ASKED_AT_ONCE_MAX } from '../../host/index.ts'
import { mergedCalls } from '../calls/call-story.ts'
import { withNestedWork } from '../calls/trace-tree.ts'
import { functionRows, topicRows } from '../fabric/catalog-rows.ts'
import { clusterEdges } from '../fabric/clusters.ts'
import { wayAlong } from '../fabric/shortest-path.ts'
import type { FabricGaps } from '../gaps/fabric-gaps.ts'
import type { ChartQuestion } from '../history/charts.ts'
import { withEarlierCalls } from '../history/earlier-calls.ts'
import { resolveNode } from '../nodes/find-node.ts'
import { nodeDetail } from '../nodes/node-detail.ts'
import { type FabricSources, idsOf } from './fabric-sources.ts'
import type { FabricWork } from './fabric-work.ts'
import type { SelfAnswers } from './own-answers.ts'
import type { SystemViews } from './system-views.ts'

/** Maximum number of nodes that are asked what they observed of a lost node. */
const WITNESSES_MAX = 8
/**
 * Maximum number of nodes that are asked for problematic calls. Those with the highest failure
 * rates are asked.
 */
const CALL_NODES_MAX = 20
/** Maximum number of nodes that are asked for a function's callers and refusals. */
const CALLER_NODES_MAX = 20
/** Nodes keep only their latest calls, so gaps in them are named for this long. */
const RECENT_CALLS_SECONDS = 3_600

/** Returns the views of individual nodes, and of the functions and topics of all nodes. */
export function nodeAnswers(
  sources: FabricSources,
): Pick<ManagementViews, 'debug' | 'functions' | 'node' | 'topics'> {
  const { asking, details, others, problems, self, table } = sources
  const { isBuiltin, nodeId } = details
  const { catalog } = details.fabric
  const reports = new AnnouncedReports(catalog)

  async function detailOf(row: NodeRow): Promise<NodeDetail> {
    const { node_id: id, problem_id, reason, status } = row
    const own = status === 'unavailable' ? undefined : await asking.ask(id, 'detail')
    // The node may not know yet what others have found wrong with it, so an unhealthy local status
    // takes precedence.
    if (own !== undefined)
      return { ...own, ...(status !== 'healthy' && { status, reason, problem_id }) }
    const known = nodeDetail(details, row)
    const witnesses = others((other) => other.cluster_id === row.cluster_id).slice(0, WITNESSES_MAX)
    const seen = await asking.askAll(idsOf(witnesses), 'sightings', id)
    const sightings = [...known.sightings, ...seen.flatMap(({ answer }) => answer)]
    return {
      ...known,
      sightings: sightings.sort(
        (a, b) => (a.at ?? Number.POSITIVE_INFINITY) - (b.at ?? Number.POSITIVE_INFINITY),
      ),
    }
  }

  return {
    async node(asked) {
      const row = table.row(resolveNode(table, asked) ?? asked)
      if (row === undefined) return undefined
      const isSelf = row.node_id === nodeId
      const measuresWork = isSelf || reports.of(row.node_id)?.measuresWork === true
      const detail = isSelf ? self.detail() : await detailOf(row)
      return detail && { ...detail, measures_work: measuresWork }
    },

    debug: async (id) => (id === nodeId ? self.debug() : asking.ask(id, 'debug')),

    async functions() {
      const failing = problems
        .present()
        .filter(({ code }) => code === 'function_failing')
        .flatMap(({ subjects }) => subjects.filter(({ kind }) => kind === 'node'))
        .map(({ id }) => id)
      const asked = [...new Set([...failing, ...idsOf(busiest(others()))])].filter(
        (id) => id !== nodeId,
      )
      const answers = await asking.askAll(asked, 'functions')
      const numbers = [...self.functions(), ...answers.flatMap(({ answer }) => answer)]
      return {
        rows: functionRows({ catalog, isBuiltin, row: (id) => table.row(id) }, numbers),
        asked: asked.length + 1,
        answered: answers.length + 1,
      }
    },

    async topics() {
      const having = new Set(catalog.list('topics').map(({ node_id }) => node_id))
      const asked = idsOf(others(({ node_id }) => having.has(node_id)))
      const answers = await asking.askAll(asked, 'topics')
      const rates = [...self.topics(), ...answers.flatMap(({ answer }) => answer)]
      return {
        rows: topicRows({ catalog }, rates),
        asked: asked.length + 1,
        answered: answers.length + 1,
      }
    },
  }
}

/**
 * Returns the views that show where a call, publication or message would go, from here or from
 * another cluster.
 */
export function routeAnswers(sources: FabricSources): Pick<ManagementViews, 'resolve' | 'route'> {
  const { asking, details, others, problems, self, table } = sources
  const { clusterId, fabric, nodeId } = details

  /** Asks up to two nodes of a cluster in turn and returns the first answer. */
  async function askCluster<K extends 'resolve' | 'route'>(
    cluster: string,
    name: K,
    ...question: Parameters<SelfAnswers[K]>
  ) {
    for (const { node_id: id } of others((row) => row.cluster_id === cluster).slice(0, 2)) {
      const answer = await asking.ask(id, name, ...question)
      if (answer !== undefined) return answer
    }
    return undefined
  }

  /**
   * Returns the nodes to ask about a function: those where it has problems, those that offer it,
   * and the busiest ones, because calls can arrive at any node.
   */
  function witnessesOf(name: string): string[] {
    const troubled = problems
      .present()
      .filter(({ subjects }) => subjects.some(({ id, kind }) => kind === 'function' && id === name))
      .flatMap(({ subjects }) => subjects.filter(({ kind }) => kind === 'node').map(({ id }) => id))
    const busy = busiest(others()).slice(0, CALLER_NODES_MAX)
    const having = fabric.catalog.functionsNamed(name).map(({ node_id }) => node_id)
    const askable = asking.askableNodes()
    return [...new Set([...troubled, ...having.slice(0, CALLER_NODES_MAX / 2), ...idsOf(busy)])]
      .filter((id) => id !== nodeId && askable.has(id))
      .slice(0, CALLER_NODES_MAX)
  }

  return {
    async route(asked, to) {
      const from = asked ?? clusterId
      const known = new Set(table.rows().map(({ cluster_id }) => cluster_id))
      if (from === clusterId)
        return self.route(to) ?? (known.has(to) ? noRoute(from, to, details.name) : undefined)
      if (!known.has(from) || !known.has(to)) return undefined
      const answer = await askCluster(from, 'route', to)
      if (answer !== undefined) return answer
      return routeByLinks(from, to, wayAlong(clusterEdges(details), from, to), details.name)
    },

    async resolve(question) {
      const { from = clusterId } = question
      const there = from === clusterId ? undefined : await askCluster(from, 'resolve', question)
      const answer = there ?? self.resolve(question)
      if (question.kind !== 'function') return answer
      const seen = (await asking.askAll(witnessesOf(question.name), 'resolve', question)).map(
        (one) => one.answer,
      )
      const all = [...(there === undefined ? [] : [self.resolve(question)]), ...seen].filter(
        (one) => one !== undefined,
      )
      const first = answer ?? all[0]
      return first && { ...first, ...callsIn([first, ...all.filter((one) => one !== first)]) }
    },
  }
}

/** Returns the views of problematic calls and of metric history. */
export function historyAnswers(
  { asking, details, others, self, startedAt, table }: FabricSources,
  systems: Pick<SystemViews, 'timeline'>,
  work: Pick<FabricWork, 'calls'>,
  clock: Pick<Clock, 'wall'>,
  gaps: Pick<FabricGaps, 'ofMemory'>,
): Pick<ManagementViews, 'call' | 'calls' | 'timeline'> {
  const { catalog } = details.fabric

  /** Returns the nodes that hold the metrics of a scope. */
  function nodesWith(kind: string | undefined, subject: string): string[] {
    if (kind === 'node') return [subject]
    if (kind !== 'queue') return []
    const slash = subject.indexOf('/')
    return catalog
      .queues(subject.slice(slash + 1), subject.slice(0, slash))
      .map(({ node_id }) => node_id)
  }

  async function sampled(question: ChartQuestion): Promise<Timeline | undefined> {
    const own = self.timeline(question)
    if (own !== undefined) return own
    const [, kind, subject = ''] = /^(\w+):(.*)$/s.exec(question.scope) ?? []
    const nodes = nodesWith(kind, subject)
    for (const id of nodes) {
      // Skip unavailable nodes, which would keep the user waiting.
      if (table.row(id)?.status === 'unavailable') continue
      const answer = await asking.ask(id, 'timeline', question)
      if (answer !== undefined) return answer
    }
    const reported = details.reportedBy(question)
    if (reported !== undefined) return reported
    const isKnown =
      kind === 'cluster'
        ? table.rows().some((row) => row.cluster_id === subject)
        : nodes.some((id) => table.row(id) !== undefined)
    return isKnown ? nothingKnown(question, startedAt) : undefined
  }

  const recently = () => ({ since: clock.wall() - RECENT_CALLS_SECONDS, until: clock.wall() })

  return {
    async calls(outcome) {
      const troubled = others().toSorted(
        (a, b) => (b.failed_percent ?? 0) - (a.failed_percent ?? 0),
      )
      const asked = idsOf(troubled.slice(0, CALL_NODES_MAX))
      const answers = await asking.askAll(asked, 'calls', outcome)
      const calls = [...self.calls(outcome), ...answers.flatMap(({ answer }) => answer)]
      const reach = { answered: answers, skipped: idsOf(troubled.slice(CALL_NODES_MAX)) }
      const found = await gaps.ofMemory(recently(), reach)
      return { calls: mergedCalls(calls), known_since: startedAt, ...found }
    },

    async call(id) {
      const nodes = idsOf(others())
      // A node has answered only if it has done so in every round.
      let answered = nodes.map((nodeId) => ({ nodeId }))
      const spans = async (ids: readonly string[]) => {
        const answers = await asking.askAll(nodes, 'spans', ids)
        answered = answered.filter((one) => answers.some(({ nodeId }) => nodeId === one.nodeId))
        return [...self.spans(ids), ...answers.flatMap(({ answer }) => answer)]
      }
      const story = self.story(id) ?? (await asking.askAll(nodes, 'story', id))[0]?.answer
      const whole = await withNestedWork({ spans, nameOf: details.nameOf }, id, story)
      const reach = { answered, skipped: nodes.slice(ASKED_AT_ONCE_MAX) }
      const range = (whole && timeOfCall(whole)) ?? recently()
      return withGaps(id, whole, await gaps.ofMemory(range, reach))
    },

    async timeline(question) {
      if (question.scope.startsWith('system:')) return systems.timeline(question)
      const timeline = await sampled(question)
      const { scope } = question
      const node = scope.startsWith('node:') ? table.row(scope.slice('node:'.length)) : undefined
      if (timeline === undefined || (scope !== 'fabric' && node === undefined)) return timeline
      return withEarlierCalls(timeline, clock.wall(), (range) => work.calls(range, node?.name))
    },
  }
}

/** @throws {RequestRefusal} If the call is unknown, but may have been lost in a gap. */
function withGaps(id: string, story: CallStory | undefined, found: Gaps): CallStory | undefined {
  if (story !== undefined || found.gaps === undefined) return story && { ...story, ...found }
  const missing = gapSentences(found, (at) => new Date(at * 1000).toISOString()).join(' ')
  throw new RequestRefusal(
    404,
    `no node that was asked knows of a call ${id}. ${missing} Nodes keep only recent calls`,
  )
}

function timeOfCall({ spans }: CallStory): { since: number; until: number } | undefined {
  if (spans.length === 0) return undefined
  return {
    since: Math.min(...spans.map(({ started_at }) => started_at)),
    until: Math.max(...spans.map(({ duration_ms, started_at }) => started_at + duration_ms / 1000)),
  }
}

/**
 * Builds a route answer from the known links, for a source cluster none of whose nodes can be
 * queried.
 * @param path The shortest known path, or null if there is none.
 */
function routeByLinks(
  from: string,
  to: string,
  path: readonly string[] | null,
  seenBy: string,
): RouteAnswer {
  const option = path && {
    path: [...path],
    hops: path.length - 1,
    latency_ms: null,
    chosen: true,
    reason: 'the shortest of known links',
  }
  return {
    from,
    to,
    path: path && [...path],
    reason: `No node of ${from} can be asked; by the links known here ${path === null ? 'nothing leads there' : 'this is the shortest way'}.`,
    seen_by: seenBy,
    options: option === null ? [] : [option],
    commands: [],
  }
}

/** Builds the answer for a target cluster whose known nodes are all unreachable. */
function noRoute(from: string, to: string, seenBy: string): RouteAnswer {
  return {
    from,
    to,
    path: null,
    reason: 'None of its nodes can be reached.',
    seen_by: seenBy,
    options: [],
    commands: ['mpreg doctor'],
  }
}

function nothingKnown(
  { metrics, scope, stepSeconds }: Parameters<SelfAnswers['timeline']>[0],
  since: number,
) {
  return {
    scope,
    known_since: since,
    step_seconds: stepSeconds,
    times: [],
    series: Object.fromEntries(metrics.map((metric) => [metric, []])),
  }
}

function busiest(rows: readonly NodeRow[]): NodeRow[] {
  return rows.toSorted((a, b) => (b.calls_per_second ?? 0) - (a.calls_per_second ?? 0))
}

/** Merges the callers and refusals of all nodes that responded. */
function callsIn(answers: readonly Resolution[]): Pick<Resolution, 'callers' | 'refusals'> {
  const callers = new Map(
    answers.flatMap((answer) => answer.callers).map((row) => [`${row.node_id} ${row.caller}`, row]),
  )
  const refusals = new Map<string, RefusalRow>()
  for (const row of new Set(answers.flatMap((answer) => answer.refusals))) {
    const key = JSON.stringify([row.code, row.text, row.caller])
    const known = refusals.get(key) ?? { ...row, count: 0 }
    refusals.set(key, {
      ...row,
      count: known.count + row.count,
      since: Math.min(known.since, row.since),
      last_at: Math.max(known.last_at, row.last_at),
    })
  }
  return {
    callers: [...callers.values()].sort((a, b) => b.last_at - a.last_at),
    refusals: [...refusals.values()].sort((a, b) => b.last_at - a.last_at),
  }
}
