/**
 * Follows the work that a socket has answered last. Later bytes may be the rest of that answer or a
 * broker's deliveries, so their time counts only if `Resumptions` finds that they wake the work.
 */
import { STEPS_MAX, type WorkScope } from '../../../core/base/index.ts'
import { OPEN_MS_MIN } from '../../../core/telemetry/index.ts'
import { WAIT_FOR_REST } from '../../../core/wire/index.ts'
import { type EndOperation, UNRECORDED } from '../dependency-meters.ts'
import type { Expectations, Occasion } from './expectations.ts'
import type { Resumptions } from './resumptions.ts'
import type { SocketWait } from './socket-wait.ts'

/** Bytes that follow sooner on others are a part of the same answer. */
export const REST_MS_MIN = 100
/** Later bytes are taken for a stream or a subscription. */
const REST_MS_MAX = 30_000
/** Work that closes its socket this soon after an answer has waited for nothing in between. */
const PROMPT_CLOSE_MS_MAX = 10

export class AnswerTail {
  /** When the first bytes arrived. */
  atMs = 0
  readonly #resumptions: Resumptions
  #wait: SocketWait
  #stepCount = 0
  #state: 'following' | 'charged' | 'stopped' = 'stopped'
  #lastPartMs = 0
  #endGuess: EndOperation | undefined

  constructor(first: SocketWait, resumptions: Resumptions) {
    this.#wait = first
    this.#resumptions = resumptions
  }

  get scope(): WorkScope {
    return this.#wait.scope
  }

  /** Whether all bytes since the first have turned out to be parts of the answer. */
  get isCharged(): boolean {
    return this.#state === 'charged'
  }

  /** One object serves all answers of a socket in turn. */
  begin(wait: SocketWait): void {
    this.dropGuess()
    this.#wait = wait
    this.#state = 'following'
    this.#stepCount = this.#steps.length
    this.atMs = wait.scope.now()
    this.#lastPartMs = this.atMs
  }

  received(): void {
    if (this.#state === 'charged') this.#state = 'stopped'
    if (!this.#isUndisturbed) return
    this.#lastPartMs = this.scope.now()
    if (!this.#hasLatePart) return
    const wait = this.#wait
    this.#resumptions.follow(this.scope, { onStep: (isWoken) => isWoken && this.#charge(wait) })
  }

  /** The work closes a socket of its own, which shows how long its caller keeps one. */
  closed(closings: Expectations): void {
    if (this.#isUndisturbed) {
      const closing = this.#closing
      if (this.scope.now() - this.#lastPartMs <= PROMPT_CLOSE_MS_MAX)
        closings.learn(closing, 'answer')
      // Work that fails may have given up waiting, so only a success teaches the opposite.
      else
        this.scope.nested?.failures?.push({ tolerated: () => closings.learn(closing, 'delivery') })
    }
    this.#resumptions.stepped(this.scope)
    this.stop()
  }

  /**
   * Shows a probable wait while the work keeps a socket that it has usually closed by now.
   * @returns Whether to check again.
   */
  checkOverdue(closings: Expectations): boolean {
    const isOverdue = this.#isUndisturbed && closings.of(this.#closing) === 'answer'
    const agoMs = this.scope.now() - this.#lastPartMs
    if (isOverdue && agoMs >= OPEN_MS_MIN && this.#steps.every(({ ms }) => ms !== null)) {
      const { caller, occasion } = this.#wait
      const details = { agoMs, isStep: false, waitsFor: () => WAIT_FOR_REST }
      this.#endGuess ??= caller.node.open(caller, occasion.peer, 'request', details)
    } else this.dropGuess()
    return isOverdue
  }

  dropGuess(): void {
    this.#endGuess?.(UNRECORDED)
    this.#endGuess = undefined
  }

  stop(): void {
    if (this.#state === 'following') this.#state = 'stopped'
    this.dropGuess()
  }

  #charge(wait: SocketWait): void {
    if (wait !== this.#wait || this.#state !== 'following' || !this.#hasLatePart) return
    const { caller, occasion, scope } = wait
    const nowMs = scope.now()
    const end = caller.node.open(caller, occasion.peer, 'request', { agoMs: nowMs - this.atMs })
    end(undefined, { agoMs: nowMs - this.#lastPartMs })
    this.#state = 'charged'
    this.dropGuess()
  }

  get #hasLatePart(): boolean {
    const ms = this.#lastPartMs - this.atMs
    return ms >= REST_MS_MIN && ms <= REST_MS_MAX
  }

  /** Whether the work is running, and has begun nothing since. A full list of steps hides that. */
  get #isUndisturbed(): boolean {
    if (this.#state !== 'following' || this.scope.site === undefined) return false
    if (this.#steps.length !== this.#stepCount || this.#stepCount >= STEPS_MAX) return false
    return !this.#wait.caller.node.isWrapped(this.scope)
  }

  get #steps() {
    return this.scope.nested?.steps ?? []
  }

  /** The topic includes the turn, because a close after one answer says nothing of the others. */
  get #closing(): Occasion {
    const { peer, topic, turn } = this.#wait.occasion
    return { peer, topic: `${turn} ${topic}`, turn: 0 }
  }
}
