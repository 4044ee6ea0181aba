/**
 * What a request can have besides commands: things that they wait for, and somebody who hears of it
 * before it ends.
 */
import type { Reporters } from './run.ts'

export interface Following extends Reporters {
  /** By the names under which commands refer to what came. */
  readonly waits: ReadonlyMap<string, Wait>
  /** Longest time for all of it; that of the node holds too. */
  readonly timeoutMs: number
  /** Called when a wait is over, and when a command begins or ends. */
  onStep?(step: FollowedStep): void
  /** The request has ended, whether it was answered or not. */
  onEnd(): void
}

export interface Wait {
  /** The command that waits. */
  readonly command: string
  /** For people: `a message on payments.17`. */
  readonly what: string
  /** Resolves with what came; rejects when it can not come any more. */
  begin(): Promise<unknown>
  /** What there was instead, so far. */
  seen(): string
  /**
   * Called once when the request ends, if the wait has begun. An answer waits for it.
   * @param isUsed what came was used, and the request succeeds
   */
  end(isUsed: boolean): Promise<unknown> | undefined
}

export interface FollowedStep {
  readonly stage: 'resolved' | 'command_started' | 'command_completed'
  /** Of the command, or of what came. */
  readonly name: string
  readonly command: string
  readonly level: number
  /** The result, or what came, as JSON; null at the beginning of a command. */
  readonly text: string | null
}

/** What an unanswered wait is reported as, in the `explanation` of the error. */
export interface UnmetWait {
  readonly name: string
  readonly command: string
  readonly waited_for: string
  readonly saw: string
}
