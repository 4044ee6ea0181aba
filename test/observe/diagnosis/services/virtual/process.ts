/** One simulated process, with the meters to which a real process's patches would report. */
import type { Env } from '../../../../../src/core/base/index.ts'
import type { Node } from '../../../../../src/node/app/index.ts'
import type { Meters } from '../../../../../src/observe/recording/index.ts'

export interface VirtualProcess {
  readonly service: string
  readonly node: Node
  /** Its timers wait while the process is frozen, and never fire once it has ended. */
  readonly env: Env
  readonly meters: Meters
}

export function sleep({ timers }: Env, ms: number): Promise<void> {
  return new Promise((resolve) => void timers.after(ms, resolve))
}

/** Returns a time near this one. */
export function about({ random }: Env, ms: number): number {
  return ms * (0.8 + 0.4 * random.next())
}
