/**
 * The settings of the nodes of a model. Most nodes are configured alike, and one has been changed
 * by hand.
 */
import type { NodeRow, NodeSettings, SettingDifference } from '../../../src/core/wire/index.ts'

type Row = NodeSettings['settings'][number]

export function settingsOf({ name, node_id }: NodeRow): NodeSettings {
  const file = `/etc/mpreg/${name}.toml`
  const row = (setting: string, value: unknown, line?: number): Row =>
    ({ name: setting, value, from: line === undefined ? null : `${file}, line ${line}` }) as Row
  return {
    node_id,
    file,
    changed_at: null,
    settings: [
      row('name', name, 2),
      row('gossip_interval', 5),
      row('monitoring_token', '***', 9),
      row('peers', ['ws://10.0.0.11:7400', 'ws://10.0.0.12:7400', 'ws://10.0.0.13:7400'], 5),
    ],
  }
}

export function differencesIn(nodes: readonly NodeRow[]): readonly SettingDifference[] {
  const ids = nodes.map(({ node_id }) => node_id)
  const difference = (name: string, isOwn: boolean, ...values: readonly unknown[]) => ({
    ...{ name, by_nature: isOwn },
    values: values.map((value, at) => ({ value, nodes: at === 0 ? ids.slice(1) : [ids[0]] })),
  })
  return [
    difference('gossip_interval', false, 5, 30),
    difference('port', true, 7400, 7401),
  ] as unknown as readonly SettingDifference[]
}
