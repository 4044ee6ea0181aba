/**
 * Turns the events of one outgoing connection into requests, without knowing its protocol. A
 * request is the time from a write to the next bytes of the peer, and the first one includes the
 * connection's setup. Only running work can wait, so heartbeats and polls leave no trace.
 */
import { type Cancel, currentScope, type WorkScope } from '../../../core/base/index.ts'
import { OPEN_MS_MIN } from '../../../core/telemetry/index.ts'
import {
  WAIT_FOR_CONNECTION,
  WAIT_FOR_GREETING,
  WAIT_FOR_LOOKUP,
} from '../../../core/wire/index.ts'
import { PhaseTimer } from '../connection-phases.ts'
import type { DriverWatch } from '../drivers/driver-watch.ts'
import type { RequestWait } from '../outgoing-requests.ts'
import { AnswerTail, REST_MS_MIN } from './answer-tail.ts'
import type { Expectation, Expectations } from './expectations.ts'
import { Resumptions } from './resumptions.ts'
import { SetupTimes } from './setup-times.ts'
import { type Awaiting, SocketWait } from './socket-wait.ts'

const CLOSED_BY_PEER = 'The server closed the connection without an answer'
const CHECK_INTERVAL_MS = 250
/** A write outside any work continues the work that was answered at most this long ago. */
const FOLLOW_UP_MS = 100
/** If a connection is closed sooner after a write, no answer was wanted. */
const ABANDONED_MS_MIN = 100
/** Further work that writes before the peer answers is not measured. */
const WAITS_MAX = 1_000
/** It takes this many plain exchanges to make up for one event that is out of turn. */
const DOUBT_PER_EVENT = 3
const DOUBT_MAX = 30
const TIMED_PHASES = { lookup: 'lookup_ms', connecting: 'connect_ms', securing: 'tls_ms' } as const

export interface ConversationDeps {
  readonly watch: DriverWatch
  readonly expectations: Expectations
  /** Expects an `answer` where a caller keeps its own socket only until that answer is complete. */
  readonly closings: Expectations
  /** The first connection that some work has opened to each peer, until it closes. */
  readonly firstOpened: WeakMap<WorkScope, Map<string, Conversation>>
}

export class Conversation {
  readonly peer: string
  readonly #watch: DriverWatch
  readonly #expectations: Expectations
  readonly #closings: Expectations
  readonly #resumptions = new Resumptions()
  readonly #setupTimes: SetupTimes
  readonly #firstOpened: ConversationDeps['firstOpened']
  readonly #reader: { readonly isRead: boolean }
  /** Until the connection is open, all of these wait for that. */
  readonly #waits = new Map<WorkScope, SocketWait>()
  readonly #turns = new WeakMap<WorkScope, number>()
  #phase: keyof typeof TIMED_PHASES | 'open' = 'open'
  #timer: PhaseTimer | undefined
  /** The events of a socket run in the context of this work, whichever work uses it by then. */
  #opener: WorkScope | undefined
  #answered: AnswerTail | undefined
  /** Who has sent the latest bytes. */
  #lastSender: 'application' | 'peer' | undefined
  #lastWriter: WorkScope | undefined
  /** Whether the latest write was made in the context of its work, and is no follow-up. */
  #isWriterCertain = false
  /** While this is above zero, the two sides do not take turns, so bytes prove no answer. */
  #doubt = 0
  /** Whether the opener's second request is taken for a driver's long poll. */
  #isMonitor = false
  #stopChecking: Cancel | undefined

  constructor(peer: string, reader: { readonly isRead: boolean }, deps: ConversationDeps) {
    this.peer = peer
    this.#reader = reader
    this.#watch = deps.watch
    this.#expectations = deps.expectations
    this.#closings = deps.closings
    this.#firstOpened = deps.firstOpened
    this.#setupTimes = new SetupTimes(peer)
  }

  get isOpen(): boolean {
    return this.#phase === 'open'
  }

  /** The application opens the connection, or begins TLS on it. */
  opening(phase: keyof typeof TIMED_PHASES): void {
    const scope = this.#writer() ?? this.#waits.keys().next().value
    if (this.isOpen) for (const wait of this.#takeAll()) wait.drop()
    if (this.isOpen) this.#timer = new PhaseTimer(TIMED_PHASES[phase])
    this.#phase = phase
    if (scope !== undefined && this.#opener === undefined) this.#noteOpener(scope)
    if (scope !== undefined) this.#begin(scope)
  }

  lookedUp(error: unknown): void {
    this.#timer?.lookedUp(error)
    if (this.#phase === 'lookup') this.#phase = 'connecting'
  }

  connected(isSecure: boolean): void {
    this.#timer?.connected(isSecure)
  }

  opened(): void {
    if (this.isOpen) return
    this.#timer?.opened()
    this.#timer = undefined
    this.#phase = 'open'
    for (const wait of this.#takeAll()) {
      wait.endSetup()
      if (this.#lastSender === 'peer') this.#noteAnswered(wait)
      else this.#begin(wait.scope, this.#lastSender === undefined ? 'greeting' : 'answer')
    }
  }

  /** @param isReaction Whether a listener of the socket's own data writes. */
  wrote(isReaction: boolean): void {
    const scope = this.#writer(isReaction)
    const isCertain = scope !== undefined && scope === currentScope()
    // A listener's write may acknowledge a delivery, so it does not show the end of an answer.
    if (isReaction) this.#answered?.stop()
    if (isCertain) this.#resumptions.stepped(scope)
    this.#endTail()
    if (this.#lastSender === undefined && this.isOpen)
      for (const greeting of this.#takeAll()) this.#needless(greeting)
    // The next write, by any work, shows that the previous answer was complete.
    const previous = this.#lastWriter && this.#waits.get(this.#lastWriter)
    if (previous?.awaiting === 'rest') this.#needless(previous)
    // A write that is not answered before the next one may be the acknowledgement of a delivery.
    if (this.#lastSender === 'application' && scope !== this.#lastWriter) this.#noteOutOfTurn()
    this.#lastSender = 'application'
    this.#lastWriter = scope
    if (scope === undefined || this.#isPolling(scope)) return
    this.#isWriterCertain = isCertain
    const earlier = this.isOpen ? this.#waits.get(scope) : undefined
    if (earlier !== undefined && this.#isRefutedByWrite(earlier)) this.#needless(earlier)
    this.#begin(scope, 'answer', 1)
  }

  /** It is unknown whose answer the bytes are, so they end every wait. */
  received(): void {
    this.opened()
    const asker = this.#lastSender === 'application' ? this.#lastWriter : undefined
    if (asker !== undefined && this.#isPolling(asker)) this.#turns.set(asker, 2)
    const waits = this.#takeAll()
    this.#resumptions.received()
    this.#answered?.received()
    this.#weighTurn(waits)
    this.#lastSender = 'peer'
    const isInTurn = this.#doubt === 0
    const isExplained = waits.some((wait) => this.#expected(wait) === 'answer')
    for (const wait of waits) {
      if (!isInTurn) this.#learnFromNextStep(wait)
      // The bytes may answer a later write, such as a heartbeat, or a known request of other work.
      const isEvidence = isInTurn && !isExplained && this.#isLatest(wait)
      if (wait.scope.site === undefined) wait.abandon(OPEN_MS_MIN)
      else if (isEvidence || this.#expected(wait) === 'answer') this.#answer(wait)
      else wait.drop()
    }
  }

  failed(failure: string): void {
    // A pool reconnects in the background, while the work waits where no socket shows it.
    if (!this.isOpen && this.#waits.size === 0 && this.#opener === undefined) {
      const caller = this.#watch.caller()
      if (this.#expectations.isReliedOn(this.peer))
        caller.node.open(caller, this.peer, 'request', undefined)(failure)
    }
    for (const wait of this.#takeAll()) {
      if (this.#isPlausible(wait)) wait.confirm()
      wait.end(failure)
    }
  }

  /** A peer may answer a farewell, or the only message of a connection, by closing. */
  endedByPeer(): void {
    for (const wait of this.#takeAll()) {
      const isFarewell = wait.scope === this.#opener && wait.occasion.turn > 0
      if (!this.isOpen || (this.#expected(wait) === 'answer' && !isFarewell))
        wait.end(CLOSED_BY_PEER)
      else wait.drop()
    }
  }

  endedByApplication(): void {
    if (this.#answered?.scope === this.#opener) this.#answered?.closed(this.#closings)
    for (const wait of this.#takeAll()) {
      if (!this.isOpen || this.#expected(wait) === 'answer') wait.abandon(ABANDONED_MS_MIN)
      else wait.drop()
    }
  }

  close(): void {
    this.#answered?.dropGuess()
    for (const wait of this.#takeAll()) wait.drop()
    this.#setupTimes.flush('all')
    this.#resumptions.close()
    this.#stopChecking?.()
    const firsts = this.#opener && this.#firstOpened.get(this.#opener)
    if (firsts?.get(this.peer) === this) firsts.delete(this.peer)
  }

  /**
   * A driver like that of MongoDB asks each server for its state, and then opens another connection
   * for the queries. The first ones stay for long polls, in the context of the work that connected.
   */
  #noteOpener(scope: WorkScope): void {
    this.#opener = scope
    const firsts = this.#firstOpened.get(scope) ?? new Map<string, Conversation>()
    const first = firsts.get(this.peer)
    if (first === undefined) this.#firstOpened.set(scope, firsts.set(this.peer, this))
    else if (!first.#isMonitor && first.#turns.get(scope) === 1)
      for (const monitor of firsts.values()) {
        monitor.#isMonitor = true
        if (!monitor.#isPolling(scope)) continue
        monitor.#waits.get(scope)?.drop()
        monitor.#waits.delete(scope)
      }
  }

  #isPolling(scope: WorkScope): boolean {
    return this.#isMonitor && scope === this.#opener && this.#turns.get(scope) === 1
  }

  /** A client may send the next command from the socket's events, outside its caller's context. */
  #writer(isReaction = false): WorkScope | undefined {
    const scope = currentScope()
    if (scope !== undefined && !(isReaction && scope === this.#opener)) return scope
    return this.#justAnswered() ?? scope
  }

  #justAnswered(): WorkScope | undefined {
    const last = this.#answered
    return last?.scope.site && last.scope.now() - last.atMs <= FOLLOW_UP_MS ? last.scope : undefined
  }

  /** Bytes are out of turn if nothing was asked, or if several callers may be meant. */
  #weighTurn(waits: readonly SocketWait[]): void {
    const isUnasked = waits.length === 0 && this.#lastSender === 'peer' && !this.#justAnswered()
    if (isUnasked || waits.length > 1) this.#noteOutOfTurn()
    else if (this.#doubt > 0 && waits[0]?.awaiting === 'answer' && this.#isWriterCertain)
      this.#doubt--
  }

  #learnFromNextStep({ occasion, scope }: SocketWait): void {
    this.#resumptions.follow(scope, {
      ignoredPeer: this.peer,
      onStep: (isWoken) => this.#expectations.learn(occasion, isWoken ? 'answer' : 'delivery'),
    })
  }

  #noteOutOfTurn(): void {
    this.#doubt = Math.min(DOUBT_MAX, this.#doubt + DOUBT_PER_EVENT)
  }

  #isLatest({ awaiting, scope }: SocketWait): boolean {
    return awaiting === 'greeting' || scope === this.#lastWriter
  }

  #answer(wait: SocketWait): void {
    const { awaiting, occasion, scope, unansweredWrites } = wait
    if (awaiting === 'rest' && wait.ms < REST_MS_MIN) wait.drop()
    else {
      if (this.#expected(wait) === 'unknown') wait.confirm()
      if (this.#doubt === 0) this.#expectations.learn(occasion, 'answer')
      if (awaiting === 'greeting') wait.endSetup()
      else wait.end()
    }
    this.#noteAnswered(wait)
    if (awaiting === 'answer') this.#turns.set(scope, occasion.turn + 1)
    if (unansweredWrites > 1 && this.#isLatest(wait))
      this.#begin(scope, 'rest', unansweredWrites - 1)
  }

  #noteAnswered(wait: SocketWait): void {
    this.#answered ??= new AnswerTail(wait, this.#resumptions)
    this.#answered.begin(wait)
    // A greeting has no topic for each caller, and further writes have a wait of their own.
    if (this.#doubt > 0 || wait.awaiting === 'greeting' || wait.unansweredWrites > 1)
      this.#answered.stop()
  }

  #endTail(): void {
    const tail = this.#answered
    if (tail === undefined || this.#lastSender !== 'peer') return
    // The parts of the answer have only seemed to be out of turn.
    if (tail.isCharged) this.#doubt = 0
    tail.stop()
  }

  /** Work that goes on writing has not been waiting. */
  #isRefutedByWrite(wait: SocketWait): boolean {
    return wait.ms >= OPEN_MS_MIN && this.#expected(wait) !== 'answer'
  }

  #begin(scope: WorkScope, awaiting: Awaiting = 'answer', writes = 0): void {
    const known = this.#waits.get(scope)
    if (known !== undefined) known.unansweredWrites += writes
    if (known !== undefined || scope.site === undefined || this.#waits.size >= WAITS_MAX) return
    const caller = this.#watch.caller(scope)
    // Otherwise an unanswered write would become a wait once `node.measure` or its span has ended.
    if (caller.node.isWrapped(scope)) return
    const wait = new SocketWait(caller, scope, {
      peer: this.peer,
      awaiting,
      topic: awaiting === 'greeting' ? awaiting : `${awaiting} ${scope.site.label}`,
      turn: this.#turns.get(scope) ?? 0,
      waitsFor: this.#waitsFor,
      phases: this.#timer?.phases,
      setupTimes: this.#setupTimes,
      onNeedless: this.#needless,
    })
    wait.unansweredWrites = writes
    this.#waits.set(scope, wait)
    const expected = this.#expected(wait)
    // Work needs the connection that it opens, even if its writes are never answered.
    const isConnecting = !this.isOpen && (scope === this.#opener || expected === 'unknown')
    if (expected === 'answer' || isConnecting) wait.confirm()
    this.#stopChecking ??= caller.node.env.timers.every(CHECK_INTERVAL_MS, () => this.#check())
  }

  readonly #waitsFor: RequestWait = () => {
    if (this.isOpen) return this.#lastSender === undefined ? WAIT_FOR_GREETING : undefined
    return this.#phase === 'lookup' ? WAIT_FOR_LOOKUP : WAIT_FOR_CONNECTION
  }

  readonly #needless = (wait: SocketWait): void => {
    this.#waits.delete(wait.scope)
    if (wait.awaiting === 'answer') this.#noteOutOfTurn()
    this.#expectations.learn(wait.occasion, 'silence')
    wait.drop()
  }

  /** A scope does not announce that its work has failed, so this looks for such work too. */
  #check(): void {
    for (const [scope, wait] of this.#waits) {
      if (scope.site === undefined) {
        this.#waits.delete(scope)
        wait.abandon(OPEN_MS_MIN)
      } else if (wait.ms >= OPEN_MS_MIN && this.#isPlausible(wait)) wait.confirm()
    }
    this.#setupTimes.flush('of ended work')
    const ownsSocket = this.#answered?.scope === this.#opener && this.#reader.isRead
    if (ownsSocket && this.#answered?.checkOverdue(this.#closings)) return
    this.#answered?.dropGuess()
    if (this.#waits.size > 0 || !this.#setupTimes.isEmpty) return
    this.#stopChecking?.()
    this.#stopChecking = undefined
  }

  /** Judges a wait of which nothing has been learned, as in a process that starts in an outage. */
  #isPlausible(wait: SocketWait): boolean {
    if (this.#expected(wait) !== 'unknown' || !this.#reader.isRead) return false
    return wait.scope === this.#opener || this.#expectations.isReliedOn(this.peer)
  }

  #expected({ occasion }: SocketWait): Expectation {
    return this.#expectations.of(occasion)
  }

  #takeAll(): SocketWait[] {
    const waits = [...this.#waits.values()]
    if (waits.length > 0) this.#waits.clear()
    return waits
  }
}
