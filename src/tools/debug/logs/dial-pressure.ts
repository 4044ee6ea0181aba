/**
 * Checks whether the nodes' dial schedulers keep up. Starvation means that many peers are due but
 * few are dialled. Pressure means that many peers are waiting while no dials run in parallel.
 */
import { pairs, rounded } from '../report.ts'
import { defineTool } from '../tool.ts'
import { analysed } from './analyser.ts'
import type { DiagnosticLine } from './diagnostic-line.ts'
import type { LoopLine } from './loop-line.ts'
import {
  minTargetsOption,
  type RoundCriteria,
  RoundSelection,
  selectionLines,
} from './round-selection.ts'

export const dialPressure = defineTool({
  options: {
    log: { kind: 'text', value: 'file', help: 'log of one or more nodes', isRequired: true },
    namePrefix: {
      kind: 'text',
      value: 'prefix',
      help: 'only nodes whose name starts with this',
      default: '',
    },
    minTargets: minTargetsOption,
  },
  run: ({ log, ...selection }) => analysed(log, createDialPressure(selection), linesOf),
})

const LOW_RATIO = 0.5
const CONSTRAINED = { dueMin: 5, parallelismMax: 1 }
const STARVING = { dueMin: 10, selectedMax: 2 }

type DialPressure = ReturnType<ReturnType<typeof createDialPressure>['report']>

/** @internal */
export function createDialPressure(criteria: RoundCriteria) {
  const selection = new RoundSelection(criteria)
  const low = createSums()
  const byTargets = new Map<number, Sums>()
  const latest = new Map<string, LoopLine>()
  let entries = 0
  let maxTargets = 0
  let minRatio = Number.POSITIVE_INFINITY
  let maxDue = 0
  let constrained = 0
  let starving = 0

  return {
    add(line: DiagnosticLine): void {
      const round = selection.select(line)
      if (round === undefined) return
      const { connected_ratio: ratio, due, parallelism, selected, targets } = round
      // If the log is still being written, its last line may be truncated.
      if (Number.isNaN(parallelism)) return
      entries++
      maxTargets = Math.max(maxTargets, targets)
      minRatio = Math.min(minRatio, ratio)
      maxDue = Math.max(maxDue, due)
      if (ratio < LOW_RATIO) low.add(round)
      if (due >= CONSTRAINED.dueMin && parallelism <= CONSTRAINED.parallelismMax) constrained++
      if (due >= STARVING.dueMin && selected <= STARVING.selectedMax) starving++
      const sums = byTargets.get(targets) ?? createSums()
      byTargets.set(targets, sums)
      sums.add(round)
      latest.set(round.node, round)
    },
    report: () => ({
      entries,
      left_out: selection.leftOut,
      max_targets: maxTargets,
      min_connected_ratio: entries === 0 ? 0 : minRatio,
      max_due: maxDue,
      // Averages over the rounds in which a node had less than half of its connections.
      low_connected: low.means(),
      constrained_entries_due_ge_5_parallelism_le_1: constrained,
      starvation_entries_due_ge_10_selected_le_2: starving,
      targets_summary: [...byTargets]
        .sort(([a], [b]) => a - b)
        .map(([targets, sums]) => ({
          targets,
          ...sums.means(),
          mean_connected: sums.mean('connected'),
          mean_connected_ratio: sums.mean('connected_ratio'),
        })),
      // The last round of each node, starting with the least connected nodes.
      latest_by_node: [...latest.values()].sort(
        (a, b) =>
          a.connected_ratio - b.connected_ratio ||
          b.due - a.due ||
          (a.name < b.name ? -1 : Number(a.name > b.name)),
      ),
    }),
  }
}

type Summed = 'parallelism' | 'selected' | 'due' | 'connected' | 'connected_ratio'
type Sums = ReturnType<typeof createSums>

/**
 * Keeps running sums instead of individual rounds, because a log may contain millions of rounds.
 */
function createSums() {
  const sums: Record<Summed, number> = {
    parallelism: 0,
    selected: 0,
    due: 0,
    connected: 0,
    connected_ratio: 0,
  }
  let entries = 0
  const mean = (of: Summed): number => (entries === 0 ? 0 : rounded(sums[of] / entries))
  return {
    add(round: LoopLine): void {
      entries++
      for (const name of Object.keys(sums) as Summed[]) sums[name] += round[name]
    },
    mean,
    means: () => ({
      entries,
      mean_parallelism: mean('parallelism'),
      mean_selected: mean('selected'),
      mean_due: mean('due'),
    }),
  }
}

function linesOf(report: DialPressure): string[] {
  const { entries, latest_by_node: latest, low_connected: low, targets_summary: targets } = report
  const notes = selectionLines(entries, report.left_out)
  if (entries === 0) return [...notes, 'entries=0']
  return [
    ...notes,
    `entries=${entries}`,
    `max_targets=${report.max_targets}`,
    `min_connected_ratio=${report.min_connected_ratio}`,
    `max_due=${report.max_due}`,
    `connected_ratio_lt_0.5: ${pairs(low)}`,
    'targets_summary:',
    ...targets.map((row) => `  ${pairs(row)}`),
    'latest_by_node:',
    ...latest.map(({ at: _at, name, node: _node, ...row }) => `  ${name} ${pairs(row)}`),
    `constrained_entries_due_ge_5_parallelism_le_1=${report.constrained_entries_due_ge_5_parallelism_le_1}`,
    `starvation_entries_due_ge_10_selected_le_2=${report.starvation_entries_due_ge_10_selected_le_2}`,
  ]
}
