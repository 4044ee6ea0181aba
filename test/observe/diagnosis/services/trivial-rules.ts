/**
 * Two rules that any dashboard could apply to the failures and the time of each service. They are
 * told when the fault began, and they read the programs' own tallies.
 */
import type { Run } from './play.ts'
import type { Tally } from './program.ts'
import { depthsOf, type System } from './system.ts'

/** A failure counts as much as a wait of this length. */
const FAILURE_MS = 10_000
const BAD = { failedShare: 0.05, factor: 1.5, addedMs: 30 } as const

type Tallied = Pick<Run, 'faulty' | 'healthy'>

/** Returns the services that have clearly become worse, the worst first. */
export function badServices({ faulty, healthy }: Tallied): string[] {
  return Object.entries(faulty)
    .filter(([, { begun }]) => begun > 0)
    .map(([name, now]) => {
      const usual = healthy[name] as Tally
      const failed = failedShareOf(now) - failedShareOf(usual)
      const addedMs = now.succeeded === 0 ? 0 : meanMsOf(now) - meanMsOf(usual)
      const isSlow = addedMs > Math.max(BAD.addedMs, (BAD.factor - 1) * meanMsOf(usual))
      const harm = addedMs + FAILURE_MS * failed
      return { name, harm, isBad: isSlow || failed > BAD.failedShare }
    })
    .filter(({ isBad }) => isBad)
    .sort((a, b) => b.harm - a.harm)
    .map(({ name }) => name)
}

export function worstService(run: Tallied): string | undefined {
  return badServices(run)[0]
}

export function deepestBadService(run: Tallied, system: System): string | undefined {
  const depths = depthsOf(system)
  return badServices(run).sort((a, b) => (depths.get(b) ?? 0) - (depths.get(a) ?? 0))[0]
}

function failedShareOf({ begun, succeeded }: Tally): number {
  return 1 - succeeded / begun
}

function meanMsOf({ succeeded, sumMs }: Tally): number {
  return sumMs / succeeded
}
