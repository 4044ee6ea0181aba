/**
 * Searches, watches and assembles the traces of all nodes. Each node decides by itself whether the
 * reader gets its stacks and attributes, so a relay grants nothing.
 */

import { type Clock, traceIdOf } from '../../../core/base/index.ts'
import type {
  CallSpan,
  Gaps,
  MissingEvidence,
  NodeRow,
  TapCursor,
  TappedWork,
  TracedWork,
  TraceFilter,
  TraceList,
} from '../../../core/wire/index.ts'
import { droppedLines, hasServices } from '../../../core/wire/index.ts'
import {
  type LogsCaller,
  RequestRefusal,
  type TimeRange,
  type TraceViews,
  type UnknownTrace,
  type WholeTrace,
} from '../../../observe/http-api/index.ts'
import { createAsking, type OwnAsking, type RunningFabric } from '../../host/index.ts'
import { type PlacedSpan, Waterfall } from '../calls/waterfall.ts'
import { hasTrouble } from '../evidence/choose-traces.ts'
import { isMissingIn } from '../evidence/earlier-processes.ts'
import type { StoredEvidence } from '../evidence/stored-evidence.ts'
import type { FabricGaps } from '../gaps/fabric-gaps.ts'
import { type FabricLogs, isAmong } from '../logs/fabric-logs.ts'
import { LogRights, type RelayedCaller } from '../nodes/log-rights.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import { type NodeSpan, tracedWorkOf } from './node-span.ts'
import { OwnTraces, type SpansQuestion } from './own-traces.ts'
import { type StoredAnswers, storedAnswers } from './stored-traces.ts'
import { membersOfTrace, rootsOf } from './trace-members.ts'
import { TraceSurvey } from './trace-survey.ts'

export interface FabricTracesDeps {
  readonly table: Pick<NodeTable, 'freshRows' | 'row' | 'rows'>
  readonly logs: Pick<FabricLogs, 'read' | 'rights'>
  readonly gaps: Pick<FabricGaps, 'ofMemory'>
  readonly stored: Pick<StoredEvidence, 'isRunning' | 'read' | 'readOwnDisk'>
  nameOf(nodeId: string): string
}

/** The caller is described only to the nodes of its own cluster. */
type Relayed<Question> = Question & { readonly caller?: RelayedCaller | undefined }
type TraceAnswers = FabricTraces['answers']
type Name = keyof TraceAnswers
type Answer<K extends Name> = Awaited<ReturnType<TraceAnswers[K]>>
type Question<K extends Name> = Omit<Parameters<TraceAnswers[K]>[0], 'caller'>

const ALL: TraceFilter = {
  names: [],
  nodes: [],
  clusters: [],
  releases: [],
  outcomes: [],
  attributes: [],
}
const LINES_MAX = 200
const GOOD_CANDIDATES = 50
const GOOD_TRACES_READ = 5
/** An unknown trace has no time, so what is missing is named for this long. */
const RECENT_SECONDS = 3_600
const CLOCK_SKEW_SECONDS = 60

export class FabricTraces implements TraceViews {
  readonly #nodeId: string
  readonly #clusterId: string
  readonly #clock: Clock
  readonly #deps: FabricTracesDeps
  readonly #own: OwnTraces
  readonly #asking: OwnAsking<TraceAnswers>
  readonly #questions = {
    traceSpans: (question: SpansQuestion, showsDetails: boolean, traces = this.#own) =>
      traces.spans(question, showsDetails),
    traceList: (
      { filter, limit }: { filter: TraceFilter; limit: number },
      showsDetails: boolean,
      traces = this.#own,
    ) => traces.list(filter, limit, showsDetails),
    traceTap: (
      { after, filter }: { filter: TraceFilter; after: TapCursor | undefined },
      showsDetails: boolean,
    ) => this.#own.tap(filter, after, showsDetails),
  }

  readonly answers = {
    traceSpans: this.#forOthers(this.#withDisk(this.#questions.traceSpans)),
    traceList: this.#forOthers(this.#withDisk(this.#questions.traceList)),
    traceTap: this.#forOthers(this.#questions.traceTap),
  }

  constructor({ fabric, host, nodeId, remote }: RunningFabric, deps: FabricTracesDeps) {
    const { env, settings, work } = host
    const { clusterId } = settings
    this.#nodeId = nodeId
    this.#clusterId = clusterId
    this.#clock = env.clock
    this.#deps = deps
    const place = () => ({ node_id: nodeId, node: deps.nameOf(nodeId), cluster_id: clusterId })
    this.#own = new OwnTraces(work.examples, env.random, place)
    const queries = { ...env, clusterId, catalog: fabric.catalog, callNode: remote.callNode }
    // A cached answer would lack the failure that the reader has just seen.
    this.#asking = createAsking({ ...queries, onAsked: () => this.#asking.forget() })
  }

  async list(filter: TraceFilter, limit: number, caller: LogsCaller): Promise<TraceList> {
    const survey = this.#survey(filter, caller)
    const search = await this.#searcher(survey, filter, caller)
    const answers = await search('traceList', { filter, limit })
    const rows = answers.flatMap((answer) => answer.rows)
    // Both ends of a hop have a span, and the node that ran the call knows more about it.
    const ids = new Set(rows.map(({ id }) => id))
    const all = rows
      .filter(({ ran_as }) => ran_as === undefined || !ids.has(ran_as))
      .map(({ ran_as: _, ...row }) => row)
      .sort((a, b) => b.at - a.at)
    const { since = 0, until = this.#clock.wall() } = filter
    return {
      traces: this.#withServices(all.slice(0, limit)),
      omitted: answers.reduce((sum, one) => sum + one.omitted, all.slice(limit).length),
      ...(await this.#lacks(
        survey,
        [...survey.missing(since), ...this.#unknownNodes(filter, all)],
        { since, until },
        filter,
      )),
    }
  }

  async tap(
    filter: TraceFilter,
    after: Readonly<Record<string, TapCursor>>,
    caller: LogsCaller,
  ): Promise<TappedWork> {
    const survey = this.#survey(filter, caller)
    const ask = await this.#asker(caller)
    const answers = await survey.ask((row) =>
      ask(row, 'traceTap', { filter, after: after[row.node_id] }),
    )
    const silent = this.#rowsOf(filter)
      .filter(({ node_id }) => survey.whyEnded(node_id) === 'no_answer')
      .map(({ name, node_id, status }) => ({
        ...{ node_id, node: name, what: 'traces' },
        reason: status === 'unavailable' ? 'down' : 'no_answer',
      }))
    const missing = [...survey.missing(0), ...silent, ...this.#unknownNodes(filter, [])]
    const endOf = ({ at, duration_ms }: TracedWork): number => at + duration_ms / 1000
    return {
      traces: this.#withServices(answers.flatMap(([, { rows }]) => rows)).sort(
        (a, b) => endOf(a) - endOf(b),
      ),
      cursors: Object.fromEntries([
        ...silent.flatMap(({ node_id }) => (after[node_id] ? [[node_id, after[node_id]]] : [])),
        ...answers.map(([{ node_id }, { cursor }]) => [node_id, cursor]),
      ]),
      lost: Object.fromEntries(
        answers.flatMap(([{ name }, { lost }]) => (lost ? [[name, lost]] : [])),
      ),
      ...(missing.length > 0 && { missing }),
    }
  }

  async whole(id: string, caller: LogsCaller): Promise<WholeTrace | UnknownTrace> {
    const survey = this.#survey(ALL, caller)
    const search = await this.#searcher(survey, ALL, caller)
    const membersOf = (trace: string) =>
      membersOfTrace(trace, async (question) =>
        (await search('traceSpans', question)).flatMap((answer) => answer.spans),
      )
    const { others, spans } = await membersOf(id)
    const roots = rootsOf(spans)
    if (roots[0] === undefined) {
      const range = { since: this.#clock.wall() - RECENT_SECONDS, until: this.#clock.wall() }
      return this.#lacks(survey, survey.missing(0), range)
    }
    const waterfall = new Waterfall(spans, {
      nameOf: this.#deps.nameOf,
      describeHop: (span, runner) => this.#describeHop(span, runner, survey),
    })
    // What a cycle of links has left out comes last.
    for (const span of [...roots, ...spans]) waterfall.addSpans(span.id, 0)
    const [work] = this.#withServices([tracedWorkOf(mainSpan(roots[0], spans))]) as [TracedWork]
    const since = roots[0].at
    const until = Math.max(...spans.map(({ at, ms }) => at + ms / 1000))
    const [log, good] = await Promise.all([
      this.#linesOf(spans, { since, until }, caller),
      this.#goodBeside(work, caller, membersOf),
    ])
    const missing = [...survey.missing(since, false), ...log.missing]
    return {
      trace_id: work.trace_id,
      work,
      spans: waterfall.bars,
      lines: log.lines,
      ...(good && { good }),
      ...(others.length > 0 && { others: this.#withServices(others.map(tracedWorkOf)) }),
      ...(await this.#lacks(survey, missing, { since, until })),
    }
  }

  #forOthers<Question, Answer>(answer: (question: Question, showsDetails: boolean) => Answer) {
    return (question: Relayed<Question>, askingCluster?: string): Answer => {
      const { caller } = question
      const isSibling = caller !== undefined && askingCluster === this.#clusterId
      return answer(question, isSibling && this.#deps.logs.rights.showsDetailsThrough(caller))
    }
  }

  /** Adds the answers of the earlier processes of this node, which no other node can read. */
  #withDisk<Q, A>(answer: (question: Q, showsDetails: boolean, traces?: OwnTraces) => A) {
    return async (
      question: Q,
      showsDetails: boolean,
    ): Promise<A & { stored?: StoredAnswers<A> }> => {
      const reading = await this.#deps.stored.readOwnDisk('traces')
      const stored = storedAnswers(reading, this.#own, showsDetails, (traces, shows) =>
        answer(question, shows, traces),
      )
      return { ...answer(question, showsDetails), stored }
    }
  }

  /** Returns the function that asks all nodes, and the stored spans of those that cannot answer. */
  async #searcher(survey: TraceSurvey, { clusters, nodes }: TraceFilter, caller: LogsCaller) {
    const { logs, stored } = this.#deps
    const ask = await this.#asker(caller)
    const reading = stored.read('traces', caller)
    const isHere = clusters.length === 0 || clusters.includes(this.#clusterId)
    return async <K extends 'traceList' | 'traceSpans'>(name: K, question: Question<K>) => {
      const answers = await survey.ask((row) => ask(row, name, question))
      const { contents, missing } = await reading
      const absent = contents
        .filter(
          ({ process }) => !survey.answered.has(process.node_id) || !stored.isRunning(process),
        )
        .filter(({ process }) => isHere && isAmong(process, nodes))
      const own = storedAnswers(
        { contents: absent, missing },
        this.#own,
        logs.rights.showsDetails(caller),
        (traces, shows) => this.#questions[name](question as never, shows, traces),
      )
      const all = [own, ...answers.flatMap(([, answer]) => answer.stored ?? [])]
      return [
        ...answers.map(([, answer]) => answer),
        ...all.flatMap((one) => survey.takeStored(one as StoredAnswers<Answer<K>>)),
      ]
    }
  }

  /** Returns the function that asks one node, which may be this one, on behalf of a caller. */
  async #asker(caller: LogsCaller) {
    const { rights } = this.#deps.logs
    const proof = await rights.proofOf(caller)
    return async <K extends Name>(
      { cluster_id, node_id: id }: NodeRow,
      name: K,
      question: Question<K>,
    ): Promise<Answer<K> | undefined> => {
      if (id === this.#nodeId)
        return this.#questions[name](question as never, rights.showsDetails(caller)) as never
      const isSibling = cluster_id === this.#clusterId
      const relayed = isSibling ? LogRights.relayed(caller, proof, this.#nodeId, id) : undefined
      return this.#asking.ask<Name>(id, name, { ...question, caller: relayed } as never) as never
    }
  }

  #rowsOf({ clusters, nodes }: TraceFilter): NodeRow[] {
    return this.#deps.table
      .freshRows()
      .filter(({ cluster_id }) => clusters.length === 0 || clusters.includes(cluster_id))
      .filter((row) => isAmong(row, nodes))
  }

  /** A misspelt name must not look like a node without any such work. */
  #unknownNodes({ nodes }: TraceFilter, found: readonly TracedWork[]): MissingEvidence[] {
    const known = [...this.#deps.table.rows(), ...found.map((one) => ({ ...one, name: one.node }))]
    return nodes
      .filter((node) => !known.some((one) => isAmong(one, [node])))
      .map((node) => ({ node_id: '', node, what: 'traces', reason: 'unknown' }))
  }

  #withServices(work: readonly TracedWork[]): TracedWork[] {
    const { table } = this.#deps
    if (!hasServices(table.rows())) return [...work]
    return work.map((one) => {
      const service = table.row(one.node_id)?.service
      return service ? { ...one, service } : one
    })
  }

  #survey(filter: TraceFilter, caller: LogsCaller): TraceSurvey {
    if (filter.attributes.length > 0 && !this.#deps.logs.rights.showsDetails(caller))
      throw new RequestRefusal(403, "a filter by attribute needs an operator's token")
    const askable = this.#asking.askableNodes()
    const isAskable = (id: string): boolean => id === this.#nodeId || askable.has(id)
    return new TraceSurvey(this.#rowsOf(filter), this.#clusterId, isAskable)
  }

  async #lacks(
    survey: TraceSurvey,
    ofRunning: readonly MissingEvidence[],
    range: { readonly since: number; readonly until: number },
    { attributes, clusters, nodes }: TraceFilter = ALL,
  ): Promise<UnknownTrace> {
    const missing = [...ofRunning, ...survey.missingOfStored(range, attributes.length > 0)]
    const reach = { answered: survey.accounted, skipped: [] }
    const found: Gaps = await this.#deps.gaps.ofMemory(range, reach, [...survey.stored.keys()])
    const gaps = found.gaps
      ?.filter(({ cluster_id }) => clusters.length === 0 || clusters.includes(cluster_id))
      .filter(({ node, node_id }) => isAmong({ name: node, node_id }, nodes))
    return { ...(missing.length > 0 && { missing }), ...(gaps?.length && { ...found, gaps }) }
  }

  #describeHop(
    span: PlacedSpan,
    runner: PlacedSpan | undefined,
    survey: TraceSurvey,
  ): Partial<CallSpan> {
    const { nameOf, table } = this.#deps
    const { forwarded, node_id, route } = span
    const target = forwarded?.node_id ?? ''
    const cluster = table.row(target)?.cluster_id
    const passed = route?.passed_over.map((one) => ({ node: nameOf(one.node_id), why: one.why }))
    const refuser = route?.refused_by
    const end = runner === undefined ? survey.whyEnded(target) : undefined
    // A node keeps no span of a call that was fast and succeeded.
    const isEndWorthNaming = end !== undefined && (end !== 'not_kept' || span.error !== '')
    return {
      ...(cluster && cluster !== table.row(node_id)?.cluster_id && { other_cluster: cluster }),
      ...(route?.through.length && { through: route.through.map(nameOf) }),
      ...(passed?.length && { passed_over: passed }),
      ...(refuser && { refused_by: { node: nameOf(refuser.node_id), why: refuser.why } }),
      ...(isEndWorthNaming && !refuser && { end_of_view: end }),
    }
  }

  async #linesOf(spans: readonly NodeSpan[], range: TimeRange, caller: LogsCaller) {
    const ids = [...new Set(spans.map(({ trace }) => traceIdOf(trace)))]
    const question = { scopes: [], nodes: [], level: undefined, text: undefined, ids }
    const log = await this.#deps.logs.read(
      { ...question, limit: LINES_MAX, after: undefined, follower: undefined },
      caller,
    )
    const involved = new Set(
      spans.flatMap(({ node_id, route }) => [node_id, ...(route?.through ?? [])]),
    )
    const missing = [
      ...log.missing.map(({ name, ...one }) => ({ ...one, node: name, what: 'lines' })),
      ...droppedLines(log, range.since),
    ].filter(({ node_id }) => involved.has(node_id))
    const ofStored = (log.stored?.missing ?? []).filter(
      (one) => involved.has(one.node_id) && isMissingIn(one, range),
    )
    return { lines: log.lines, missing: [...missing, ...ofStored] }
  }

  async #goodBeside(
    bad: TracedWork,
    caller: LogsCaller,
    membersOf: (trace: string) => Promise<{ readonly spans: readonly NodeSpan[] }>,
  ): Promise<TracedWork | undefined> {
    if (bad.outcome === 'ok') return undefined
    const until = bad.at + CLOCK_SKEW_SECONDS
    const instances = this.#deps.table.rows().filter(({ service }) => service === bad.service)
    const nodes = bad.service === undefined ? [] : instances.map(({ node_id }) => node_id)
    const filter: TraceFilter = { ...ALL, names: [bad.name], nodes, outcomes: ['ok'] }
    const near = await this.list({ ...filter, until }, GOOD_CANDIDATES, caller)
    const { traces } = near.traces.length > 0 ? near : await this.list(filter, 1, caller)
    const nearestFirst = traces
      .filter(
        ({ kind, name, trace_id }) =>
          kind === bad.kind && name === bad.name && trace_id !== bad.trace_id,
      )
      .sort((a, b) => Math.abs(a.at - bad.at) - Math.abs(b.at - bad.at))
    // One delivery of a run succeeds even if its step fails, and the run may fail in a later one.
    const byTrace = Map.groupBy(nearestFirst, ({ trace_id }) => trace_id)
    for (const [trace, [nearest]] of [...byTrace].slice(0, GOOD_TRACES_READ))
      if (!(await membersOf(trace)).spans.some(hasTrouble)) return nearest
    return undefined
  }
}

/** Returns the span that says how the outermost work has ended, and where it ran. */
function mainSpan(root: NodeSpan, spans: readonly NodeSpan[]): NodeSpan {
  const own = spans.filter(({ id, name }) => id === root.id && name === root.name)
  const last = own.findLast(({ error }) => error !== '') ?? root
  const runner = spans.find(({ id }) => id === last.forwarded?.id)
  // The caller may have given up on a call that then succeeded.
  return runner !== undefined && (runner.error === '') === (last.error === '') ? runner : last
}
