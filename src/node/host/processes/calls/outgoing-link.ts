/** The link over which this process hands calls to one other process. */
import { connect } from 'node:net'
import type { ProcessFiles } from '../machine-files.ts'
import { type CallHandover, readJournal } from './journal.ts'
import { FROM_RUNNER, LineSocket, TO_RUNNER } from './line-socket.ts'
import {
  type CallOrigin,
  type MachineCall,
  type MachineCallOutcome,
  newStreamTicket,
} from './machine-call.ts'

interface PendingCall {
  /** Undefined when collecting a call that came from a process that has exited. */
  readonly call: MachineCall | undefined
  /** The call's contribution to the backlog. It counts until the call has started. */
  costMs: number
  settle(outcome: MachineCallOutcome): void
}

/** How long a process gets no more calls after it has handed one back. */
const PAUSE_MS = 1_000

export class OutgoingLink {
  readonly processId: number
  readonly #files: ProcessFiles
  readonly #ticket: string
  readonly #socket: LineSocket
  readonly #pending = new Map<number, PendingCall>()
  #state: 'opening' | 'open' | 'closed' = 'opening'
  #lastNumber = 0
  #backlogMs = 0
  #pausedUntilMs = 0

  /** @param onRoom Called when the other process can take more calls. */
  constructor(ownId: number, processId: number, files: ProcessFiles, onRoom: () => void) {
    this.processId = processId
    this.#files = files
    this.#ticket = newStreamTicket(processId)
    this.#socket = new LineSocket(connect(files.socket), {
      line: (kind, number, text) => {
        this.#receive(kind, number, text)
        onRoom()
      },
      closed: () => this.#closed(),
    })
    this.#socket.send(TO_RUNNER.hello, ownId, this.#ticket)
  }

  /** The expected CPU time of the calls that are waiting or running in the other process. */
  get backlogMs(): number {
    return this.#backlogMs
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
  }

  get isIdle(): boolean {
    return this.#pending.size === 0
  }

  /** The process id and number that will identify the next call handed over. */
  get nextHandover(): CallHandover {
    return { processId: this.processId, number: this.#lastNumber + 1 }
  }

  takesCalls(nowMs: number): boolean {
    return this.#state === 'open' && nowMs >= this.#pausedUntilMs
  }

  hand(call: MachineCall, settle: PendingCall['settle']): void {
    const { costMs, source, text } = call
    this.#pending.set(++this.#lastNumber, { call, costMs, settle })
    this.#backlogMs += costMs
    this.#socket.send(TO_RUNNER.call, this.#lastNumber, `${JSON.stringify(source.caller)}\t${text}`)
  }

  /** Asks for the outcome of a call that another process handed over before it exited. */
  collect(from: number, number: number, settle: PendingCall['settle']): void {
    this.#pending.set(++this.#lastNumber, { call: undefined, costMs: 0, settle })
    this.#socket.send(TO_RUNNER.collect, this.#lastNumber, `${from} ${number}`)
  }

  /** Aborts the calls of a client that has disconnected. */
  abandon(origin: CallOrigin): void {
    for (const [number, { call }] of this.#pending) {
      if (call?.origin !== origin) continue
      this.#socket.send(TO_RUNNER.abandon, number)
      this.#settle(number, 'not_begun')
    }
  }

  flush(): void {
    this.#socket.flush()
  }

  close(): void {
    this.#state = 'closed'
    for (const number of this.#pending.keys()) this.#settle(number, 'maybe_begun')
    this.#socket.close()
  }

  #receive(kind: string, number: number, text: string): void {
    switch (kind) {
      case FROM_RUNNER.welcome:
        if (this.#state === 'opening') this.#state = 'open'
        break
      case FROM_RUNNER.begun:
        this.#release(this.#pending.get(number))
        break
      case FROM_RUNNER.answer:
        this.#settle(number, { answer: text })
        break
      case FROM_RUNNER.returned:
        if (this.#pending.get(number)?.call !== undefined)
          this.#pausedUntilMs = performance.now() + PAUSE_MS
        this.#settle(number, 'not_begun')
        break
      default:
        this.#settle(number, 'maybe_begun')
    }
  }

  #release(asked: PendingCall | undefined): void {
    if (asked === undefined) return
    this.#backlogMs -= asked.costMs
    asked.costMs = 0
  }

  #settle(number: number, outcome: MachineCallOutcome): void {
    const asked = this.#pending.get(number)
    this.#release(asked)
    this.#pending.delete(number)
    // Reset the sum so that rounding errors do not accumulate.
    if (this.#pending.size === 0) this.#backlogMs = 0
    asked?.settle(outcome)
  }

  /**
   * Once the link has closed, the other process starts no more of its calls. That process's journal
   * shows which ones it did start.
   */
  #closed(): void {
    this.#state = 'closed'
    if (this.#pending.size === 0) return
    const fateOf = readJournal(this.#files)
    for (const [number, { call }] of this.#pending) {
      const isNew = call !== undefined && fateOf(this.#ticket, number) === 'not_begun'
      this.#settle(number, isNew ? 'not_begun' : 'maybe_begun')
    }
  }
}
