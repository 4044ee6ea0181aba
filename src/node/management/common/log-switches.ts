/**
 * Lets operators change the log level and debug scopes of a running node, either until the next
 * restart or temporarily.
 */
import type { Cancel, Env, LogLevel } from '../../../core/base/index.ts'
import type { Log, LogSnapshot } from '../../../core/telemetry/index.ts'
import type { LogStatus } from '../../../core/wire/index.ts'

/** A change to the log settings. Omitted fields keep their values. */
export interface LogSetting {
  readonly level?: LogLevel | undefined
  readonly debugScopes?: readonly string[] | undefined
}

type Lasting = Pick<LogSnapshot, 'debugScopes' | 'level'>

/** A temporary change that is in effect. */
interface Temporary {
  /** The settings that are restored when the change expires. */
  readonly former: Lasting
  /** When the change expires, in Unix seconds. */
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

  /**
   * When the previous settings will be restored, in Unix seconds. Null if no temporary change is in
   * effect.
   */
  get until(): number | null {
    return this.#temporary?.until ?? null
  }

  /** The settings that apply when no temporary change is in effect. */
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

  /**
   * Changes the settings until the node restarts. The expiry of a temporary change does not revert
   * the values given here.
   */
  change(wanted: LogSetting): void {
    if (this.#temporary !== undefined)
      this.#temporary = { ...this.#temporary, former: merged(this.#temporary.former, wanted) }
    this.#apply(wanted)
  }

  /**
   * Changes the settings temporarily. A second temporary change replaces the first, and its expiry
   * restores the settings from before both.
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
   * Ends a temporary change.
   * @returns False if there is none.
   */
  restore(): boolean {
    if (this.#temporary === undefined) return false
    const { cancel, former } = this.#temporary
    cancel()
    this.#temporary = undefined
    this.#apply(former)
    return true
  }

  /** Cancels the pending restore when the node stops. */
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

/** Describes the settings, for example `lines from DEBUG on, and DEBUG lines of cache`. */
export function linesText({ debugScopes, level }: Lasting): string {
  const more = debugScopes.length === 0 ? '' : `, and DEBUG lines of ${debugScopes.join(', ')}`
  return `lines from ${level} on${more}`
}
