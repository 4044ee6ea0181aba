/** `mpreg top` shows a live view of all nodes of a fabric on one screen. */

import type { Command } from 'commander'
import { mapConcurrently } from '../../../core/base/index.ts'
import type { UnreachableNode } from '../../../core/telemetry/index.ts'
import { type WalkFlags, walkOptions, walkOptionsOf } from '../doctor/doctor.ts'
import { type FabricWalk, QUESTIONS_MAX, walkFabric } from '../doctor/fabric-walk.ts'
import type { Marks } from '../doctor/marks.ts'
import { bodyIfAny } from '../monitoring/answers.ts'
import { monitoringUrls } from '../options/monitoring-options.ts'
import { positiveSeconds } from '../options/option-values.ts'
import { printJson } from '../output/body-output.ts'
import { isJsonMode } from '../output/json-mode.ts'
import { listAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { colors } from '../output/table.ts'
import { pause } from '../terminal/watch.ts'
import { type Paint, type TopView, topFrame } from './frame.ts'
import { Screen } from './screen.ts'

interface TopFlags extends WalkFlags {
  readonly once?: boolean
  readonly interval: number
}

export function declareTop(command: Command): void {
  walkOptions(command)
    .option('--once', 'print the nodes once and end')
    .option('-i, --interval <seconds>', 'time between updates', positiveSeconds, 2)
    .action(async (flags: TopFlags) => {
      const urls = monitoringUrls(flags)
      if (flags.once === true || isJsonMode()) {
        const view = await collectView(urls, flags)
        // Without a terminal or `COLUMNS`, the width is unlimited.
        const width =
          process.stdout.columns || Number(process.env.COLUMNS) || Number.POSITIVE_INFINITY
        if (isJsonMode()) printJson(view)
        else
          process.stdout.write(
            `${topFrame(view, { width, height: Number.POSITIVE_INFINITY }).join('\n')}\n`,
          )
        if (view.nodes.length === 0) {
          const what = view.undiagnosed?.length ? 'gives a diagnosis' : 'answers'
          throw new CommandFailure(`Error: No node ${what} at ${urls.join(', ')}.`)
        }
        return
      }
      if (!process.stdout.isTTY)
        throw new UsageError('The live view needs a terminal; --once prints the nodes once.')
      await live(urls, flags)
    })
}

async function live(urls: readonly string[], flags: TopFlags): Promise<void> {
  let view: TopView | undefined
  const draw = (): void => {
    if (view !== undefined) screen.draw(topFrame(view, screen.size, paint))
  }
  const screen = new Screen(draw)
  try {
    do {
      view = await collectViewUnlessClosed(urls, flags, screen)
      draw()
    } while (await pause(flags.interval * 1000, screen.closed))
  } finally {
    screen.restore()
  }
}

/** Collects the data for one frame. Returns undefined if the user quits in the meantime. */
async function collectViewUnlessClosed(
  urls: readonly string[],
  flags: TopFlags,
  screen: Screen,
): Promise<TopView | undefined> {
  try {
    return await collectView(urls, flags, screen.closed)
  } catch (error) {
    if (screen.closed.aborted) return undefined
    throw error
  }
}

async function collectView(
  urls: readonly string[],
  flags: TopFlags,
  signal?: AbortSignal,
): Promise<TopView> {
  const walk = await walkFabric(urls, { ...walkOptionsOf(flags), signal })
  const nodes = await mapConcurrently(
    walk.nodes,
    Math.floor(QUESTIONS_MAX / 3),
    async ({ client, facts }) => {
      const [unified, health, detail] = await Promise.all([
        bodyIfAny(client, '/metrics/unified', signal),
        bodyIfAny(client, '/health/summary', signal),
        bodyIfAny(client, `/mgmt/v1/nodes/${encodeURIComponent(facts.node_id)}`, signal),
      ])
      return { facts, unified, health, detail }
    },
  )
  const nameOf = ({ monitoring_url, node_id }: UnreachableNode): string =>
    printable(node_id ?? monitoring_url)
  const unreachable = walk.unreachable.filter(({ reason }) => reason !== 'bad_answer').map(nameOf)
  const undiagnosed = walk.unreachable
    .filter(({ reason }) => reason === 'bad_answer')
    .map((node) => `${nameOf(node)}  ${printable(node.error)}`)
  return {
    takenAt: Date.now() / 1000,
    nodes,
    unreachable,
    undiagnosed,
    unmonitored: walk.unmonitored.length,
    marks: await marksOf(walk, signal),
  }
}

/**
 * Returns marks for the nodes that need no attention because all their problems are silenced or
 * acknowledged. Only one node is queried, because every node has the same problem list.
 */
async function marksOf(
  { nodes: [first] }: FabricWalk,
  signal: AbortSignal | undefined,
): Promise<ReadonlyMap<string, string>> {
  const body = first && (await bodyIfAny(first.client, '/mgmt/v1/problems?limit=1000', signal))
  const marks = new Map<string, string>()
  for (const problem of listAt(body, 'problems')) {
    if (textAt(problem, 'severity') === 'info') continue
    const mark = markOf(problem as Marks)
    for (const id of listAt(problem, 'nodes').map(String)) {
      const known = marks.get(id)
      marks.set(id, MARKS.find((one) => one === mark || one === known) ?? mark)
    }
  }
  return new Map([...marks].filter(([, mark]) => mark !== OPEN))
}

function markOf({ acknowledged, silenced }: Marks): (typeof MARKS)[number] {
  if (silenced) return 'silenced'
  return acknowledged ? 'acknowledged' : OPEN
}

const OPEN = 'open'
/**
 * The marks in order of precedence. A node with several problems gets the earliest mark that any of
 * them has.
 */
const MARKS = [OPEN, 'acknowledged', 'silenced'] as const

const paint: Paint = (style, text) => {
  const styles = { title: colors.bold, good: colors.green, bad: colors.red, dim: colors.dim }
  return styles[style](text)
}
