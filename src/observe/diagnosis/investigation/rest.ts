/** Divides the time that no child accounts for, as far as the rows of the processes allow. */
import { mergeCells, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { RestOfTime } from '../../../core/wire/index.ts'
import type { Comparison, Link, Work } from '../accounts/comparison.ts'
import { per } from '../accounts/sheet.ts'
import type { Change } from '../accounts/time.ts'

export interface ProcessUse {
  /** All processor time of the work's nodes, for each unit of the work. */
  readonly processorMs: Change
  /** The mean wait for the event loop, with each node weighted by its part of the work. */
  readonly loopDelayMs: Change
}

/** Other work is recorded by the node of its queue or topic, and may run in any process. */
const IN_PROCESS: ReadonlySet<string> = new Set(['call', 'route', 'dependency', 'database'])

/**
 * Returns undefined unless the work runs on the main thread of nodes that measure their process.
 * @param placed Has the rows of the work and of the resources, with their nodes.
 */
export function processUseOf(placed: Comparison, work: Work): ProcessUse | undefined {
  if (!IN_PROCESS.has(work.kind)) return undefined
  const [before, now] = (['before', 'now'] as const).map((time) => {
    const rows = placed.rowsOf(time, work)
    let [units, processorMs, delayMs] = [0, 0, 0]
    for (const [node, ofNode] of Map.groupBy(rows, ({ labels }) => labels.node)) {
      const [cpu, loop] = ['cpu', 'event_loop'].map((name) =>
        mergeCells(
          placed
            .rowsOf(time, { kind: 'resource', name })
            .flatMap(({ cell, labels }) => (labels.node === node ? cell : [])),
        ),
      )
      const { count, in_threads = 0 } = mergeCells(ofNode.map(({ cell }) => cell))
      if (cpu?.level === undefined || loop === undefined || in_threads > 0) return undefined
      units += count
      processorMs += (cpu.level / 100) * WORK_INTERVAL_SECONDS * 1000
      delayMs += count * per(loop.total?.sum_ms ?? 0, loop.count)
    }
    return units === 0 ? undefined : { processor: processorMs / units, delay: delayMs / units }
  })
  if (before === undefined || now === undefined) return undefined
  return {
    processorMs: { before: before.processor, now: now.processor },
    loopDelayMs: { before: before.delay, now: now.delay },
  }
}

export function splitRest(link: Link, use: ProcessUse): Omit<RestOfTime, 'summary'> {
  const ms = link.terms.find(({ is }) => is === 'rest')?.amount ?? { before: 0, now: 0 }
  const each = (of: (time: keyof Change) => number): Change => ({
    before: Math.max(0, Math.min(ms.before, of('before'))),
    now: Math.max(0, Math.min(ms.now, of('now'))),
  })
  const waits = (time: keyof Change) =>
    link.terms.reduce((sum, { count }) => sum + (count?.[time] ?? 0), 1)
  // The delay for a request's answer is not its own processor time.
  const isRemote = link.work.kind === 'dependency' || link.work.kind === 'database'
  const processor = each((time) => (isRemote ? 0 : use.processorMs[time]))
  const loop = each((time) => waits(time) * use.loopDelayMs[time])
  return {
    ms,
    processor_ms_max: processor,
    event_loop_ms: loop,
    unmeasured_ms_min: Math.max(0, ms.now - processor.now - loop.now),
  }
}
