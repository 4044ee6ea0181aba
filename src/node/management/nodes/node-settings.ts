/**
 * Serves the settings of any node in this cluster, whichever node receives the request, and the
 * differences between them.
 */

import { differsByNature } from '../../../core/settings/index.ts'
import type { NodeRow, NodeSettings, SettingDifference } from '../../../core/wire/index.ts'
import { RequestRefusal, type SettingsViews } from '../../../observe/http-api/index.ts'
import type { RunningFabric, SettingsInForce } from '../../host/index.ts'
import { type Asking, askingInBatches } from '../../host/index.ts'
import type { LogSwitches } from '../common/log-switches.ts'
import { changedByHand, changedUntilRestart } from './changed-by-hand.ts'
import { resolveNode } from './find-node.ts'
import type { NodeTable } from './node-table.ts'

/**
 * The query between nodes for settings. This is a type and not an interface, because its members
 * are looked up by query name.
 */
export type SettingsAnswers = {
  /**
   * Returns this node's settings, or undefined if the asking node belongs to another cluster,
   * because settings name people and hosts.
   */
  settings(question: null, askingCluster?: string): NodeSettings | undefined
}

export interface NodeSettingsDeps {
  readonly running: Pick<RunningFabric, 'fabric' | 'host' | 'nodeId'>
  readonly settings: SettingsInForce
  readonly log: Pick<LogSwitches, 'lasting'>
  readonly table: Pick<NodeTable, 'row' | 'rows'>
  readonly asking: Asking<SettingsAnswers>
}

export function createNodeSettings({ asking, log, running, settings, table }: NodeSettingsDeps): {
  readonly answers: SettingsAnswers
  readonly views: SettingsViews
} {
  const { host, nodeId } = running
  const { clusterId } = host.settings

  const own = (): NodeSettings => ({
    node_id: nodeId,
    file: settings.again?.file ?? null,
    changed_at: settings.changedAt ?? null,
    settings: settings
      .shown({
        ...changedByHand(running, log, settings.current),
        ...changedUntilRestart(running, settings.current),
      })
      .map(({ from, setting: name, value }) => ({ name, value, from })) as NodeSettings['settings'],
  })

  return {
    answers: { settings: (_question, cluster) => (cluster === clusterId ? own() : undefined) },
    views: {
      async of(asked) {
        const row = table.row(resolveNode(table, asked) ?? asked)
        if (row === undefined || row.node_id === nodeId) return row && own()
        if (row.cluster_id !== clusterId)
          throw new RequestRefusal(
            403,
            `the settings of ${row.name} are shown only by nodes of its own cluster, ${row.cluster_id}: ask one of them`,
          )
        const answer = await asking.ask(row.node_id, 'settings', null)
        if (answer !== undefined) return answer
        throw new RequestRefusal(
          404,
          `the settings of ${row.name} are not known: it does not answer`,
        )
      },
      async differences() {
        const isOther = ({ cluster_id, node_id, status }: NodeRow): boolean =>
          cluster_id === clusterId && node_id !== nodeId && status !== 'unavailable'
        const others = table
          .rows()
          .filter(isOther)
          .map(({ node_id }) => node_id)
        const answers = await askingInBatches(asking).askAll(others, 'settings', null)
        const known = [own(), ...answers.map(({ answer }) => answer)]
        const answered = new Set(known.map((one) => one.node_id))
        return {
          differences: differencesOf(known),
          unknown: others.filter((id) => !answered.has(id)),
        }
      },
    },
  }
}

type Value = NodeSettings['settings'][number]['value']

/**
 * Returns the settings that differ between nodes. Those that should be the same everywhere come
 * first.
 */
function differencesOf(all: readonly NodeSettings[]): readonly SettingDifference[] {
  const valuesOf = all.map(({ settings }) => new Map(settings.map((one) => [one.name, one.value])))
  const names = new Set(valuesOf.flatMap((values) => [...values.keys()]))
  const differences = [...names].flatMap((name) => {
    const found = new Map<string, { value: Value; nodes: string[] }>()
    for (const [at, { node_id }] of all.entries()) {
      const value = valuesOf[at]?.get(name)
      // A missing nested field counts as null, because the node may lack the whole table. A missing
      // top-level setting is skipped, because another release may not have it.
      if (value === undefined && !name.includes('.')) continue
      const text = JSON.stringify(value ?? null)
      const same = found.get(text)
      if (same === undefined) found.set(text, { value: value ?? (null as never), nodes: [node_id] })
      else same.nodes.push(node_id)
    }
    if (found.size < 2) return []
    const values = [...found.values()].sort((a, b) => b.nodes.length - a.nodes.length)
    return { name, by_nature: differsByNature(name), values }
  })
  return differences.sort((a, b) => Number(a.by_nature) - Number(b.by_nature))
}
