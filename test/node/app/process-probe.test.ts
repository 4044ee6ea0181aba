import { setImmediate, setTimeout } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { createProcessProbe } from '../../../src/node/host/runtime/process-probe.ts'

/** Blocks the event loop until the given CPU time has been used, however busy the machine is. */
function block(cpuMs: number): void {
  const usedMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000
  const end = usedMs() + cpuMs
  while (usedMs() < end);
}

/**
 * Lets the probe take a sample. On a busy machine, a timeout alone may fire in the same pass over
 * the timers.
 */
async function turn(): Promise<void> {
  await setTimeout(50)
  await setImmediate()
  await setImmediate()
}

describe('the process probe', () => {
  it('measures CPU usage and event loop delay since the previous reading', async () => {
    const probe = createProcessProbe()
    probe.start()
    await turn()
    probe.read()
    let startMs = performance.now()
    await turn()
    block(300)
    await turn()
    const busy = probe.read()
    const busyMs = performance.now() - startMs
    expect(busy.cpu_usage_percent).toBeGreaterThan((100 * 290) / busyMs)
    expect(busy.event_loop_p99_ms).toBeGreaterThan(200)
    expect(busy.event_loop_p99_ms).toBeLessThan(busyMs)
    startMs = performance.now()
    await setTimeout(200)
    const idle = probe.read()
    const idleMs = performance.now() - startMs
    expect(idle.cpu_usage_percent).toBeLessThan(busy.cpu_usage_percent as number)
    // The earlier delay is not reported again.
    expect(idle.event_loop_p99_ms).toBeLessThan(idleMs)
    probe.stop()
  })

  it('follows what the heap keeps from one interval to the next', () => {
    const probe = createProcessProbe()
    probe.start()
    const before = probe.interval?.()?.heapBytes ?? Number.NaN
    const kept = Array.from({ length: 200 }, () => Array(131_072).fill(0.5))
    const usage = probe.interval?.()
    probe.stop()
    expect(usage?.heapBytes).toBeGreaterThan(before + (kept.length / 4) * 2 ** 20)
    expect(usage?.cpuPercent).toBeGreaterThan(0)
  })

  it('measures used and available memory', () => {
    const { rss_bytes, memory_limit_bytes } = createProcessProbe().read()
    expect(rss_bytes).toBeGreaterThan(0)
    expect(memory_limit_bytes).toBeGreaterThan(rss_bytes)
  })

  it('reports no event loop figures until it is started', () => {
    const probe = createProcessProbe()
    expect(probe.read()).toMatchObject({
      event_loop_p99_ms: null,
      cpu_usage_percent: null,
    })
    expect(probe.read().cpu_seconds_total).toBeGreaterThan(0)
    probe.stop()
  })
})
