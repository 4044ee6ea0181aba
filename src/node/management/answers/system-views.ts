/**
 * The dashboard views that systems declare in their definitions: pages with tables that span all
 * nodes, charts, and explanations.
 */

import type { SystemDefinition } from '../../../cluster/contract/index.ts'
import type { NodeRow, Resolution, SystemRow, Timeline } from '../../../core/wire/index.ts'
import {
  type Gathered,
  type ManagementViews,
  systemRowKey,
  type TimelineQuestion,
} from '../../../observe/http-api/index.ts'
import type { ListedTable } from '../../host/index.ts'
import { type FabricSources, idsOf } from './fabric-sources.ts'
import { rowsHere } from './own-system-answers.ts'
import { systemPageOf } from './system-page.ts'

export interface SystemViews {
  readonly views: Pick<ManagementViews, 'explained' | 'kinds' | 'listed' | 'systems'>
  /** Returns a system's timeline, combined across all nodes that run it. */
  timeline(question: TimelineQuestion): Promise<Timeline | undefined>
  /**
   * Explains something for a system that is disabled on this node, by asking nodes of this cluster
   * that run it.
   */
  explainElsewhere(kind: string, name: string): Promise<object | undefined>
}

/** Number of nodes per cluster that are asked for data that all of its nodes share. */
const ASKED_OF_CLUSTER_MAX = 2

/** Returns the nodes that announce a capability, mapped to their clusters. */
function nodesWith(
  { details }: FabricSources,
  capability: string | undefined,
): Map<string, string> {
  if (capability === undefined) return new Map()
  return new Map(
    details.fabric.catalog
      .nodes({ capabilities: [capability] })
      .map(({ cluster_id, node_id }) => [node_id, cluster_id]),
  )
}

function someOfEachCluster(rows: readonly NodeRow[]): readonly NodeRow[] {
  return [...Map.groupBy(rows, ({ cluster_id }) => cluster_id).values()].flatMap((alike) =>
    alike.slice(0, ASKED_OF_CLUSTER_MAX),
  )
}

/**
 * Returns the nodes to ask for rows: those that announce the capability, appear in locally known
 * rows, or have a related problem.
 */
function nodesToQuery(
  { details, others, problems }: FabricSources,
  { codes, isOfCluster = false }: ListedTable,
  able: ReadonlyMap<string, string>,
  known: readonly SystemRow[],
): string[] {
  const troubled = problems
    .present()
    .flatMap(({ code, nodes }) => (codes.includes(code) ? nodes : []))
  const wanted = new Set([...able.keys(), ...known.map(({ node_id }) => node_id), ...troubled])
  const asked = others(
    ({ cluster_id, node_id }) =>
      wanted.has(node_id) && !(isOfCluster && cluster_id === details.clusterId && known.length > 0),
  )
  return idsOf(isOfCluster ? someOfEachCluster(asked) : asked)
}

/**
 * Collects the rows of one table from all nodes. A node that announces the capability but does not
 * respond is listed without values.
 */
async function rowsOfAll(sources: FabricSources, type: string): Promise<Gathered<SystemRow>> {
  const { asking, details, systems } = sources
  const table = systems.tables.find((one) => one.type === type)
  if (table === undefined) return { rows: [], asked: 0, answered: 0 }
  const silent = nodesWith(sources, table.capability)
  const own = rowsHere(details, table, true)
  const answers = await asking.askAll(nodesToQuery(sources, table, silent, own ?? []), 'rows', type)
  const nodes = silent.size
  for (const { nodeId } of answers) silent.delete(nodeId)
  if (own !== undefined) silent.delete(details.nodeId)
  const unknown = Object.fromEntries(
    Object.keys(table.columns).map((column) => [
      column,
      column === 'state' ? 'reports nothing' : null,
    ]),
  )
  const rows = new Map((own ?? []).map((row) => [systemRowKey(row), row]))
  for (const row of answers.flatMap(({ answer }) => answer)) {
    const key = systemRowKey(row)
    // A node's own answer replaces the less complete row known here. This node's own rows are never
    // replaced.
    if (rows.get(key)?.node_id !== details.nodeId) rows.set(key, row)
  }
  if (!('name' in table.columns)) {
    for (const [node_id, cluster_id] of silent) {
      const row = { node_id, name: details.nameOf(node_id), cluster_id, ...unknown }
      rows.set(systemRowKey(row), row)
    }
  }
  return { rows: [...rows.values()], asked: nodes, answered: nodes - silent.size }
}

export function systemViews(sources: FabricSources): SystemViews {
  const { asking, details, others, self, systems } = sources
  const having = (capability: string | undefined) => nodesWith(sources, capability)
  const pages = systems.views.flatMap(({ definition, isEnabled }) => {
    const page = systemPageOf(definition)
    return page === undefined ? [] : [{ page, isEnabled, capabilities: capabilitiesOf(definition) }]
  })

  return {
    views: {
      kinds: systems.views.flatMap(({ explains = [] }) => explains),
      systems: () =>
        pages.map(({ capabilities, isEnabled, page }) => ({
          ...page,
          in_use: isEnabled() || capabilities.some((capability) => having(capability).size > 0),
        })),
      listed: (type) => rowsOfAll(sources, type),

      async explained(kind, name) {
        const own = await self.explained({ kind, name })
        const system = systems.views.find(({ explains }) =>
          explains.some((one) => one.kind === kind),
        )
        const isOfCluster =
          system?.explains.some((one) => one.kind === kind && one.isOfCluster === true) === true
        if (own !== undefined && (hasChosenCandidate(own) || !isOfCluster)) return own
        const able = having(system?.capability)
        const asked = others(
          ({ cluster_id, node_id }) =>
            able.has(node_id) && (own === undefined || cluster_id !== details.clusterId),
        )
        const question = { kind, name }
        const answers = await asking.askAll(idsOf(someOfEachCluster(asked)), 'explained', question)
        const known = answers.map(({ answer }) => answer)
        return known.find(hasChosenCandidate) ?? own ?? known[0]
      },
    },

    async explainElsewhere(kind, name) {
      const system = systems.views.find(({ explains }) => explains.some((one) => one.kind === kind))
      const able = having(system?.capability)
      const near = others((row) => able.has(row.node_id) && row.cluster_id === details.clusterId)
      const answers = await asking.askAll(idsOf(someOfEachCluster(near)), 'explanation', {
        kind,
        name,
      })
      return answers[0]?.answer
    },

    async timeline(question) {
      const name = question.scope.slice('system:'.length)
      const definition = systems.views.find((one) => one.name === name)?.definition
      if (definition?.page === undefined) return undefined
      const able = new Set(
        capabilitiesOf(definition).flatMap((capability) => [...having(capability).keys()]),
      )
      const asked = idsOf(others(({ node_id }) => able.has(node_id)))
      const answers = await asking.askAll(asked, 'timeline', question)
      const timelines = [self.timeline(question), ...answers.map(({ answer }) => answer)].filter(
        (one) => one !== undefined,
      )
      const highest = new Set(
        definition.page.charts
          ?.filter(({ of }) => of === 'max')
          .map(({ metric }) => `${name}.${metric}`),
      )
      return combinedTimeline(question, timelines, (metric) =>
        highest.has(metric.replace(/_per_second$/, '')),
      )
    },
  }
}

/** Returns the capabilities that nodes announce if they have data for a system's page. */
function capabilitiesOf({ capability, page }: SystemDefinition): string[] {
  const all = (page?.tables ?? []).flatMap((table) => table.capability ?? capability ?? [])
  return [...new Set(all)]
}

function hasChosenCandidate({ candidates }: Resolution): boolean {
  return candidates.some(({ chosen }) => chosen)
}

/**
 * Combines the timelines of several nodes. The same query yields the same times on every node, so
 * the values line up by index.
 */
function combinedTimeline(
  { metrics, scope }: TimelineQuestion,
  all: readonly Timeline[],
  isHighest: (metric: string) => boolean,
) {
  const [first] = all
  if (first === undefined) return undefined
  const seriesOf = (metric: string) =>
    first.times.map((_, at) => {
      const values = all
        .map(({ series }) => series[metric]?.[at] ?? null)
        .filter((value) => value !== null)
      if (values.length === 0) return null
      return isHighest(metric) ? Math.max(...values) : values.reduce((sum, value) => sum + value, 0)
    })
  return {
    ...first,
    scope,
    known_since: Math.min(...all.map(({ known_since: since }) => since)),
    series: Object.fromEntries(metrics.map((metric) => [metric, seriesOf(metric)])),
  }
}
