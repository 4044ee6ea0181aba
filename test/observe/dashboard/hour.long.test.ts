/**
 * Measures what an open dashboard costs its node in the long run. Run it alone on the machine,
 * because it measures the memory of this process.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it, onTestFinished } from 'vitest'
import { startMonitored } from '../../support/monitored-node.ts'
import { createTimeLapse } from '../monitoring/time-lapse.ts'

/** At this speed, an hour takes half a minute. */
const SPEED = 120
const MINUTE_MS = 60_000
const GROWTH_BYTES_MAX = 5_000_000
/** The paths that the dashboard polls in addition to its event stream. */
const ASKED = [
  '/problems?limit=1000',
  '/topology?level=cluster&limit=1000',
  '/metrics/timeline?scope=fabric&metric=calls_per_second',
]

it('a node uses no more memory after the dashboard has been open for an hour', {
  timeout: 600_000,
}, async ({ annotate }) => {
  setFlagsFromString('--expose_gc')
  const collect = runInNewContext('gc') as () => void
  const env = createTimeLapse(SPEED)
  const node = await startMonitored({ clusterId: 'oak' }, undefined, { env })
  onTestFinished(() => node.stop())
  const left = new AbortController()
  onTestFinished(() => left.abort())
  const { body } = await node.get('/mgmt/v1/events', { signal: left.signal })
  let received = 0
  const reading = (async () => {
    for await (const part of body as unknown as AsyncIterable<Uint8Array>) received += part.length
  })().catch(() => {})

  async function look(minutes: number): Promise<void> {
    const end = env.clock.monotonic() + minutes * MINUTE_MS
    while (env.clock.monotonic() < end) {
      for (const path of ASKED) expect((await node.get(`/mgmt/v1${path}`)).status, path).toBe(200)
      await new Promise<void>((resolve) => env.timers.after(MINUTE_MS / 6, resolve))
    }
  }
  const heap = (): number => {
    collect()
    return process.memoryUsage().heapUsed
  }

  await look(10)
  const before = heap()
  await look(60)
  const grown = heap() - before
  await annotate(
    `${Math.round(before / 1e6)} MB, and ${(grown / 1e6).toFixed(1)} MB more after an hour; ${received} bytes of events`,
  )
  expect(received).toBeGreaterThan(0)
  expect(grown).toBeLessThan(GROWTH_BYTES_MAX)
  left.abort()
  await reading
})
