/**
 * Measures how long it takes until all nodes in a cluster read the new value of a changed cache
 * entry.
 */
import { waitUntil } from '../../../testing/index.ts'
import { createDurations } from '../../logs/durations.ts'
import { pairs } from '../../report.ts'
import { startAll, withFabric } from '../lab.ts'
import type { Scenario } from './scenario.ts'

const KEYS = 50

export const replication: Scenario = ({ lab, say }) => {
  const { settings } = lab
  const withCache = (index: number) => ({
    ...(typeof settings === 'function' ? settings(index) : settings),
    enableDefaultCache: true,
  })
  return withFabric({ ...lab, settings: withCache }, async (fabric) => {
    await startAll(fabric)
    await fabric.agreement()
    say(`${fabric.size} nodes agree; changing ${KEYS} values`)
    const times = createDurations()
    for (let number = 0; number < KEYS; number++) {
      const key = `lab:${number}`
      const caches = fabric.nodes.flatMap(({ cache }) => cache ?? [])
      for (const value of ['old', 'new']) {
        const startMs = performance.now()
        await caches[number % caches.length]?.put(key, value)
        await Promise.all(
          caches.map((cache) =>
            waitUntil(
              `${key} is ${value} everywhere`,
              async () => (await cache.get(key)) === value,
            ),
          ),
        )
        if (value === 'new') times.add((performance.now() - startMs) / 1000)
      }
    }
    const summary = times.summary()
    return {
      exitCode: 0,
      report: { keys: KEYS, seconds: summary },
      lines: [`seconds_until_all_have_it: ${pairs(summary ?? {})}`],
    }
  })
}
