/** Records the process as rows of the kind `resource`, which have baselines and a history. */
import type { Cancel } from '../../../core/base/index.ts'
import type { LevelReading, ProcessProbe } from '../../../core/telemetry/index.ts'
import { type NodeHost, openDescriptors } from '../../host/index.ts'

export function recordResources({ machine, release, work }: NodeHost, probe: ProcessProbe): Cancel {
  const labels = release === undefined ? {} : { release }
  const loop = work.meter('resource', 'event_loop', labels)
  const reading = (name: string, level: number | undefined, limit?: number): LevelReading[] =>
    level === undefined ? [] : [{ kind: 'resource', name, labels, level, limit }]
  return work.addLevels(() => {
    const memory = probe.memory?.() ?? probe.read()
    const usage = probe.interval?.()
    const descriptors = machine === undefined ? openDescriptors() : undefined
    // The table reads levels before it takes its rows, so these belong to the interval that ends.
    for (const ms of usage?.loopDelaysMs ?? []) loop.done(ms)
    return [
      ...reading('heap', usage?.heapBytes ?? memory.heap_kept_bytes, memory.heap_limit_bytes),
      ...reading('memory', memory.rss_bytes, memory.memory_limit_bytes),
      ...reading('file_descriptors', descriptors?.used, descriptors?.limit),
      ...reading('cpu', usage?.cpuPercent),
    ]
  })
}
