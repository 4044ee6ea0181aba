/**
 * The extras of a followed request: the events that its commands wait for, and the callbacks that
 * get reports before it ends.
 */
import type { Reporters } from './run.ts'

export interface Following extends Reporters {
  /** The waits, keyed by the names under which commands refer to the awaited values. */
  readonly waits: ReadonlyMap<string, Wait>
  /** The timeout of the whole request. */
  readonly timeoutMs: number
  /** Whether `timeoutMs` replaces the node's own deadline. Otherwise the lower one applies. */
  readonly isOwnLimit?: boolean | undefined
  /** Called when an awaited event arrives, and when a command starts or completes. */
  onStep?(step: FollowedStep): void
  /** Called when the request has ended, whether or not it was answered. */
  onEnd(): void
}

export interface Wait {
  /** The name of the command that is waiting. */
  readonly command: string
  /** A readable description of the awaited event, such as `a message on payments.17`. */
  readonly what: string
  /** Starts waiting. Resolves with the awaited value, and rejects if it can no longer arrive. */
  begin(): Promise<unknown>
  /** Describes what has arrived so far instead of the awaited event. */
  seen(): string
  /**
   * Called once when the request ends, if the wait was started. A successful answer is delayed
   * until the returned promise settles.
   * @param isUsed Whether the awaited value was used and the request succeeded.
   */
  end(isUsed: boolean): Promise<unknown> | undefined
}

export interface FollowedStep {
  readonly stage: 'resolved' | 'command_started' | 'command_completed'
  /** The name of the command, or of the wait that was resolved. */
  readonly name: string
  readonly command: string
  readonly level: number
  /** The command's result or the awaited value, as JSON. It is null when a command starts. */
  readonly text: string | null
}

/** Describes a wait whose event did not arrive, in the `explanation` of the timeout error. */
export interface WireUnmetWait {
  readonly name: string
  readonly command: string
  readonly waited_for: string
  readonly saw: string
}
