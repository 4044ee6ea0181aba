/**
 * Level and debug scopes of the log, as operators change them while the node runs: until it
 * restarts, or for a time.
 */
import type { Cancel, Env, LogLevel } from '../../base/index.ts'
import type { Log, LogSnapshot } from '../../telemetry/index.ts'
import type { LogStatus } from '../../wire/index.ts'

/** What is left out stays as it is. */
export interface LogSetting {
  readonly level?: LogLevel | undefined
  readonly debugScopes?: readonly string[] | undefined
}

type Lasting = Pick<LogSnapshot, 'debugScopes' | 'level'>

/** A change for a time, while it holds. */
interface Temporary {
  /** Comes back at the end. */
  readonly former: Lasting
  /** Unix seconds. */
  readonly until: number
  readonly cancel: Cancel
}

export class LogSwitches {
  readonly log: Log
  readonly #env: Pick<Env, 'clock' | 'timers'>
  #temporary: Temporary | undefined

  constructor(log: Log, env: Pick<Env, 'clock' | 'timers'>) {
    this.log = log
    this.#env = env
  }

  /** When the former state comes back, Unix seconds; null: what holds now lasts. */
  get until(): number | null {
    return this.#temporary?.until ?? null
  }

  /** What holds once no change for a time does. */
  get lasting(): Lasting {
    return this.#temporary?.former ?? this.log.snapshot()
  }

  status(): LogStatus {
    const { scopes, snapshot } = this.log
    const { debugScopes, level } = snapshot()
    return {
      level,
      debug_scopes: debugScopes,
      known_scopes: Object.keys(scopes.components).sort(),
      warnings: scopes.warnings(debugScopes),
      until: this.until,
    }
  }

  /** Until the node restarts: the end of a change for a time does not touch what is given here. */
  change(wanted: LogSetting): void {
    if (this.#temporary !== undefined)
      this.#temporary = { ...this.#temporary, former: merged(this.#temporary.former, wanted) }
    this.#apply(wanted)
  }

  /**
   * A second change meanwhile takes the place of the first, and ends with the state from before
   * both.
   */
  changeFor(ms: number, wanted: LogSetting): void {
    const former = this.lasting
    this.#temporary?.cancel()
    this.#temporary = {
      former,
      until: this.#env.clock.wall() + ms / 1000,
      cancel: this.#env.timers.after(ms, () => this.restore()),
    }
    this.#apply(wanted)
  }

  /**
   * Ends a change for a time.
   * @returns false if there is none
   */
  restore(): boolean {
    if (this.#temporary === undefined) return false
    const { cancel, former } = this.#temporary
    cancel()
    this.#temporary = undefined
    this.#apply(former)
    return true
  }

  /** The node stops: nothing comes back any more. */
  stop(): void {
    this.#temporary?.cancel()
  }

  #apply({ debugScopes, level }: LogSetting): void {
    if (level !== undefined) this.log.setLevel(level)
    if (debugScopes !== undefined) this.log.setDebugScopes(debugScopes)
  }
}

function merged(former: Lasting, { debugScopes, level }: LogSetting): Lasting {
  return { level: level ?? former.level, debugScopes: debugScopes ?? former.debugScopes }
}

/** `lines from DEBUG on, and DEBUG lines of cache`. */
export function linesText({ debugScopes, level }: Lasting): string {
  const more = debugScopes.length === 0 ? '' : `, and DEBUG lines of ${debugScopes.join(', ')}`
  return `lines from ${level} on${more}`
}
