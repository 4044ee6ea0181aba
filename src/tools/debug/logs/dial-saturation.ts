/**
 * Finds saturated rounds, in which the dial scheduler had candidates but dialled none because it
 * already had as many connections as it wanted. In these rounds the scheduler is idle although some
 * nodes are still unknown.
 */
import { countOption, defineTool } from '../tool.ts'
import { analysed } from './analyser.ts'
import type { DiagnosticLine } from './diagnostic-line.ts'
import { minTargetsOption, RoundSelection, selectionLines } from './round-selection.ts'

export const dialSaturation = defineTool({
  options: {
    log: { kind: 'text', value: 'file', help: 'log of one or more nodes', isRequired: true },
    minTargets: minTargetsOption,
    topNodes: countOption('nodes to list', 10, 1),
  },
  run: ({ log, ...selection }) =>
    analysed(log, createDialSaturation(selection), (report) => [
      `log_path=${log}`,
      ...linesOf(report),
    ]),
})

type DialSaturation = ReturnType<ReturnType<typeof createDialSaturation>['report']>

/** @internal */
export function createDialSaturation(options: {
  readonly minTargets: number
  readonly topNodes: number
}) {
  const selection = new RoundSelection(options)
  const nodes = new Map<string, number>()
  let entries = 0
  let active = 0
  let saturated = 0
  let first: string | null = null
  let last: string | null = null
  let maxDue = 0
  let allDue = 0

  return {
    add(line: DiagnosticLine): void {
      const round = selection.select(line)
      if (round === undefined) return
      entries++
      if (round.selected > 0) active++
      if (round.due <= 0 || round.selected !== 0 || round.connected < round.desired_connected)
        return
      saturated++
      first ??= round.at
      last = round.at
      maxDue = Math.max(maxDue, round.due)
      allDue += round.due
      nodes.set(round.name, (nodes.get(round.name) ?? 0) + 1)
    },
    report: () => ({
      entries,
      left_out: selection.leftOut,
      // The number of rounds that dialled at least one peer.
      active_entries: active,
      saturated_entries: saturated,
      saturated_node_count: nodes.size,
      first_saturated_at: first,
      last_saturated_at: last,
      max_saturated_due: maxDue,
      mean_saturated_due: saturated === 0 ? 0 : Math.round((100 * allDue) / saturated) / 100,
      top_saturated_nodes: [...nodes]
        .map(([name, count]) => ({ name, saturated_entries: count }))
        .sort((a, b) => b.saturated_entries - a.saturated_entries || (a.name < b.name ? -1 : 1))
        .slice(0, options.topNodes),
    }),
  }
}

function linesOf({ left_out, top_saturated_nodes: nodes, ...report }: DialSaturation): string[] {
  return [
    ...selectionLines(report.entries, left_out),
    'top_saturated_nodes:',
    ...nodes.map(({ name, saturated_entries: count }) => `  ${name} saturated_entries=${count}`),
    ...Object.entries(report).map(([name, value]) => `${name}=${value ?? 'none'}`),
  ]
}
