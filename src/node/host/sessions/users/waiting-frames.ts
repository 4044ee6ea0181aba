/**
 * The frames of one connection that wait for `canSubscribe`, or behind a frame that does.
 *
 * A client expects its subscription to precede its next call, so frames are served in order. There
 * are two exceptions, which keep one slow check from stalling the connection. Frames about
 * different subscriptions pass each other, and no call waits for a check that has failed before.
 */

import type { HookAnswers } from '../../../../cluster/users/index.ts'
import type { Frame } from '../../../../core/wire/index.ts'

export interface UserFrame {
  readonly frame: Frame
  readonly text: string
  /** The topics and patterns that the frame wants to read. */
  readonly patterns: readonly string[]
  /** Set only if the frame begins or ends a subscription or a presence watch. */
  readonly subscriptionId: string | undefined
  /** The session writes the remaining members. The answers are undefined until they arrive. */
  answers: HookAnswers | undefined
  /** The version of the user's rights for which the answers were requested. */
  rightsVersion: number
  /** Whether the previous check of each of its topics has failed. */
  isRepetition: boolean
}

const FRAMES_MAX = 10_000
const CHARACTERS_MAX = 8 * 1024 * 1024

export class WaitingFrames {
  readonly frames: UserFrame[] = []
  readonly #subscriptionIds = new Set<string>()
  #characters = 0
  #holdsUpCalls = false
  #holdsUpSubscriptions = false

  get isOverfull(): boolean {
    return this.frames.length > FRAMES_MAX || this.#characters > CHARACTERS_MAX
  }

  /** Returns whether a frame that came after all of these has to wait for one of them. */
  holdsUp({ subscriptionId }: UserFrame): boolean {
    if (subscriptionId === undefined) return this.#holdsUpCalls
    return this.#holdsUpSubscriptions || this.#subscriptionIds.has(subscriptionId)
  }

  add(waiting: UserFrame): void {
    const { isRepetition, subscriptionId, text } = waiting
    this.frames.push(waiting)
    this.#characters += text.length
    this.#holdsUpCalls ||= subscriptionId === undefined || !isRepetition
    if (subscriptionId === undefined) this.#holdsUpSubscriptions = true
    else this.#subscriptionIds.add(subscriptionId)
  }
}
