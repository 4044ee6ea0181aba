/** Collects everything that this node knows about another node or about itself. */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import { threeDigits } from '../../../core/base/index.ts'
import { commands } from '../../../core/telemetry/index.ts'
import type {
  DrainState,
  NodeDetail,
  NodeLink,
  NodeRow,
  NodeWork,
  Sighting,
  Vitals,
} from '../../../core/wire/index.ts'
import type { Explainer } from '../../diagnosis/index.ts'
import type { Fabric } from '../../host/index.ts'
import type { Charts } from '../history/charts.ts'
import { VITALS } from './vitals.ts'

export interface DetailSources {
  readonly nodeId: string
  readonly clusterId: string
  /** The display name of this node. */
  readonly name: string
  readonly fabric: Fabric
  readonly explain: Explainer
  isBuiltin(name: string): boolean
  nameOf(nodeId: string): string
  monitoringUrl(): string | null
  /** Returns the drain state of this node. */
  drain(): DrainState | null
  /** Returns the names of the metrics that the node's systems provide. */
  metrics(): readonly string[]
  /** Returns what a lost node used to offer. */
  lastWorkOf(nodeId: string): readonly Work[] | undefined
  /** Returns the last values that a lost node reported. */
  readonly lastReportOf: Charts['lastReport']
  readonly reportedBy: Charts['reportedBy']
}

export function nodeDetail(sources: DetailSources, row: NodeRow): NodeDetail {
  const { explain, fabric, nodeId: self } = sources
  const { node_id: id } = row
  const isSelf = id === self
  const { catalog, peers } = fabric
  const descriptor = isSelf ? peers.views.ownNode() : catalog.node(id)
  return {
    ...row,
    // The node that a reader has asked replaces this with what the other node has announced.
    measures_work: isSelf,
    answers: isSelf,
    capabilities: [...(descriptor?.capabilities ?? [])],
    resources: [...(descriptor?.resources ?? [])],
    tags: [...(descriptor?.tags ?? [])],
    urls: [...peers.views.urlsOf(id)],
    monitoring_url: isSelf ? sources.monitoringUrl() : (peers.statusOf(id)?.monitoring_url ?? null),
    drain: isSelf ? sources.drain() : null,
    links: isSelf ? linksOf(sources) : linksFrom(id, sources),
    work: shared(fabric, sources.lastWorkOf(id) ?? workOf(sources, id), id),
    metrics: isSelf ? [...sources.metrics()] : [],
    sightings: isSelf ? [] : sightingsOf(sources, id),
    ...(row.status === 'unavailable' && lastReport(sources, row)),
    commands: isSelf
      ? ['mpreg doctor']
      : [...explain.peer(id).next, commands.explainPeer(id)].filter(
          (one, at, all) => all.indexOf(one) === at,
        ),
  }
}

function lastReport(
  { lastReportOf }: DetailSources,
  row: NodeRow,
): Pick<NodeDetail, 'last_report'> {
  const report = lastReportOf(row.node_id)
  if (report === undefined) return {}
  const numbers = Object.fromEntries(VITALS.map((name) => [name, report.numbers[name] ?? null]))
  return {
    last_report: {
      observed_at: report.at,
      ...(numbers as unknown as Vitals),
      started_at: row.started_at,
    },
  }
}

/** Returns this node's observations of another node, oldest first. */
export function sightingsOf(
  { explain, name }: Pick<DetailSources, 'explain' | 'name'>,
  nodeId: string,
): Sighting[] {
  const { evidence = [] } = explain.peer(nodeId)
  return evidence
    .map(({ at, text, what }) => ({ at, by: name, text: `${what}: ${text}` }))
    .sort((a, b) => (a.at ?? Number.POSITIVE_INFINITY) - (b.at ?? Number.POSITIVE_INFINITY))
}

function linksOf({ fabric: { catalog, dialing, peers }, nameOf }: DetailSources): NodeLink[] {
  const histories = new Map(peers.events.reconnects().map((history) => [history.node_url, history]))
  const up = peers.links().map(
    ({ accepted, cluster_id, dialed, node_url: id, round_trip_ms }): NodeLink => ({
      node_id: id,
      name: nameOf(id),
      cluster_id,
      status: 'up',
      direction: directionOf(dialed !== null, accepted !== null),
      since: histories.get(id)?.last_established_at ?? null,
      round_trip_ms: round_trip_ms === null ? null : threeDigits(round_trip_ms),
      reason: '',
    }),
  )
  const linked = new Set(up.map(({ node_id }) => node_id))
  // List only the missing links that are being dialled, because a node in a large fabric links to
  // few others.
  const down = dialing
    .explain()
    .filter(({ candidate, next_attempt_at }) => !linked.has(candidate) && next_attempt_at !== null)
    .map(
      ({ candidate: id, cluster_id, consecutive_failures, detail, reason }): NodeLink => ({
        node_id: id,
        name: nameOf(id),
        cluster_id: cluster_id ?? catalog.node(id)?.cluster_id ?? '',
        status: consecutive_failures > 0 ? 'down' : 'dialing',
        direction: null,
        since: histories.get(id)?.last_lost_at ?? null,
        round_trip_ms: null,
        reason: detail === '' ? reason : detail,
      }),
    )
  return [...up, ...down].sort((a, b) => (a.node_id < b.node_id ? -1 : 1))
}

function directionOf(isDialed: boolean, isAccepted: boolean): NodeLink['direction'] {
  if (isDialed && isAccepted) return 'both'
  return isDialed ? 'dialed' : 'accepted'
}

const SEEN_FROM_THERE = { dialed: 'accepted', accepted: 'dialed', both: 'both' } as const

/** Returns the links of another node. Only its link to this node is known. */
function linksFrom(id: string, sources: DetailSources): NodeLink[] {
  const { fabric, name, nodeId } = sources
  return linksOf(sources)
    .filter(({ node_id: end }) => end === id)
    .map(({ direction, ...link }) => ({
      ...link,
      node_id: nodeId,
      name,
      cluster_id: fabric.peers.views.ownNode().cluster_id,
      direction: direction && SEEN_FROM_THERE[direction],
    }))
}

/** Maximum number of other nodes listed as offering the same thing. */
const OTHERS_MAX = 5

type Work = Pick<NodeWork, 'kind' | 'name' | 'version'>

/** Returns what a node announces: its application functions, queues and subscriptions. */
export function workOf(
  { fabric: { catalog }, isBuiltin }: Pick<DetailSources, 'fabric' | 'isBuiltin'>,
  nodeId: string,
): Work[] {
  const work = new Map<string, Work>()
  for (const found of catalog.entriesOf(nodeId)) {
    for (const one of worksIn(found, isBuiltin))
      work.set(JSON.stringify([one.kind, one.name, one.version]), one)
  }
  return [...work.values()].sort((a, b) => {
    if (a.kind !== b.kind) return a.kind < b.kind ? -1 : 1
    return a.name < b.name ? -1 : 1
  })
}

function worksIn(
  found: ReturnType<Catalog['entriesOf']>[number],
  isBuiltin: (name: string) => boolean,
): Work[] {
  if (found.kind === 'functions') {
    const { name, version } = found.entry.identity
    return isBuiltin(name) ? [] : [{ kind: 'function', name, version }]
  }
  // Systems announce their resources as services, each in its own namespace.
  if (found.kind === 'services')
    return [{ kind: found.entry.namespace, name: found.entry.name, version: null }]
  if (found.kind === 'queues')
    return [{ kind: 'queue', name: found.entry.queue_name, version: null }]
  return found.kind === 'topics'
    ? found.entry.patterns.map((name) => ({ kind: 'topic', name, version: null }))
    : []
}

/** Adds to each item the other nodes that currently offer it. */
function shared(
  { catalog }: DetailSources['fabric'],
  work: readonly Work[],
  nodeId: string,
): NodeWork[] {
  return work.map((one) => {
    const entries = entriesLike(one, catalog)
    const others = [...new Set(entries.map(({ node_id }) => node_id))].filter((id) => id !== nodeId)
    return { ...one, others: others.slice(0, OTHERS_MAX), others_count: others.length }
  })
}

function entriesLike(
  { kind, name }: Work,
  catalog: Catalog,
): readonly { readonly node_id: string }[] {
  if (kind === 'function') return catalog.functionsNamed(name)
  if (kind === 'queue') return catalog.queues(name)
  if (kind !== 'topic') return catalog.services({ namespace: kind, name })
  return catalog.list('topics').filter(({ patterns }) => patterns.includes(name))
}
