/**
 * Checks whether stopped nodes leak ports, connections or timers. With `--systems`, your own
 * systems are checked too.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { startAll, withFabric } from '../lab.ts'
import type { Scenario } from './scenario.ts'

const ROUNDS = 3
/**
 * The time to wait after each round, because closed sockets are only released a few event loop
 * turns later.
 */
const SETTLE_MS = 300

export const leaks: Scenario = async ({ lab, say }) => {
  const rounds: ReadonlyMap<string, number>[] = []
  for (let round = 1; round <= ROUNDS; round++) {
    await withFabric(lab, startAll)
    await sleep(SETTLE_MS)
    const open = openResources()
    rounds.push(open)
    say(
      `round ${round}: ${[...open].map(([kind, count]) => `${kind}=${count}`).join(' ') || 'nothing open'}`,
    )
  }
  // Use the first round as the baseline, because it may open resources that the process keeps for
  // all later rounds.
  const [first, last] = [rounds[0], rounds.at(-1)]
  const growing = [...(last ?? [])].flatMap(([kind, count]) => {
    const more = count - (first?.get(kind) ?? 0)
    return more > 0 ? [{ kind, left_open: more, after_rounds: ROUNDS - 1 }] : []
  })
  return {
    exitCode: growing.length === 0 ? 0 : 1,
    report: { rounds: rounds.map((round) => Object.fromEntries(round)), leaks: growing },
    lines: [
      ...growing.map(
        ({ kind, left_open: count }) =>
          `${meanings[kind] ?? kind}: ${count} left open after ${ROUNDS - 1} rounds`,
      ),
      growing.length === 0
        ? 'nothing is left open'
        : `${growing.length} kinds of resources are left open`,
    ],
  }
}

const meanings: Readonly<Record<string, string>> = {
  TCPServerWrap: 'ports',
  TCPSocketWrap: 'connections',
  Timeout: 'timers',
  ProcessWrap: 'processes',
}

function openResources(): ReadonlyMap<string, number> {
  const counts = new Map<string, number>()
  for (const kind of process.getActiveResourcesInfo()) counts.set(kind, (counts.get(kind) ?? 0) + 1)
  return counts
}
