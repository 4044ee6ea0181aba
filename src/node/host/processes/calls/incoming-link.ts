/**
 * The link over which one other process hands calls to this one. It keeps the latest replies, so
 * that the other process's clients can collect them if that process dies.
 */
import type { Socket } from 'node:net'
import { LinkedList } from '../../../../core/base/index.ts'
import type { Caller, Executor, RequestSource } from '../../../../core/rpc/index.ts'
import { decodeRpcRequest, parseFrame } from '../../../../core/wire/index.ts'
import type { CallScheduler } from './call-scheduler.ts'
import type { CallJournal, CallStream } from './journal.ts'
import { FROM_RUNNER, LineSocket, TO_RUNNER } from './line-socket.ts'
import type { CallOrigin, MachineCallOutcome } from './machine-call.ts'

export interface IncomingLinkDeps {
  readonly executor: Pick<Executor, 'abandon'>
  readonly journal: CallJournal
  readonly scheduler: CallScheduler
  /** Registers the link that will answer future queries about the given process's calls. */
  introduced(processId: number, link: IncomingLink): void
  collect(processId: number, number: number, settle: (outcome: MachineCallOutcome) => void): void
}

/** A call that has not been answered yet. */
interface PendingCall extends CallOrigin, RequestSource {
  isClosed: boolean
  hasBegun: boolean
  /** If set, this callback receives the reply instead of the link. */
  collector: ((outcome: MachineCallOutcome) => void) | undefined
}

/**
 * Limits on the replies kept. The oldest are dropped first, and their calls then count as
 * interrupted.
 */
const ANSWERS_MAX = 2_048
const ANSWER_CHARACTERS_MAX = 4 * 1024 * 1024

export class IncomingLink {
  readonly #deps: IncomingLinkDeps
  readonly #socket: LineSocket
  readonly #open = new Map<number, PendingCall>()
  readonly #answers = new Map<number, string>()
  #answerCharacters = 0
  #stream: CallStream | undefined
  #isClosed = false

  constructor(socket: Socket, deps: IncomingLinkDeps) {
    this.#deps = deps
    this.#socket = new LineSocket(socket, {
      line: (kind, number, text) => this.#receive(kind, number, text),
      closed: () => this.close(),
    })
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Called only after the process at the other end has exited. */
  collect(number: number, settle: (outcome: MachineCallOutcome) => void): void {
    this.close()
    const answer = this.#answers.get(number)
    const running = this.#open.get(number)
    if (answer !== undefined) settle({ answer })
    else if (running !== undefined) running.collector = settle
    // Calls start in the order of their numbers, so a call above the floor has not started.
    else settle(number > (this.#stream?.floor ?? 0) ? 'not_begun' : 'maybe_begun')
  }

  /** Drops the calls that are still waiting. Calls that have started keep running. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    for (const [number, open] of this.#open) if (!open.hasBegun) this.#abandon(number)
    if (this.#stream !== undefined) this.#deps.journal.closeStream(this.#stream)
    this.#socket.close()
  }

  #receive(kind: string, number: number, text: string): void {
    if (this.#isClosed) return
    switch (kind) {
      case TO_RUNNER.hello:
        this.#stream = this.#deps.journal.openStream(text)
        this.#deps.introduced(number, this)
        this.#socket.send(FROM_RUNNER.welcome, 0)
        break
      case TO_RUNNER.call:
        this.#take(number, text)
        break
      case TO_RUNNER.abandon:
        this.#abandon(number)
        break
      case TO_RUNNER.collect: {
        const [processId, handed] = text.split(' ').map(Number) as [number, number]
        this.#deps.collect(processId, handed, (outcome) => this.#reply(number, outcome))
      }
    }
  }

  /** The other process has already validated the request. */
  #take(number: number, line: string): void {
    const { scheduler } = this.#deps
    if (!scheduler.isSpreading) {
      this.#reply(number, 'not_begun')
      return
    }
    const tab = line.indexOf('\t')
    const text = line.slice(tab + 1)
    const request = decodeRpcRequest(parseFrame(text), text)
    const open: PendingCall = {
      caller: JSON.parse(line.slice(0, tab)) as Caller,
      inFlight: new LinkedList(),
      stream: this.#stream,
      isClosed: false,
      hasBegun: false,
      collector: undefined,
    }
    this.#open.set(number, open)
    scheduler.take({
      request,
      text,
      seq: number,
      origin: open,
      source: open,
      costMs: scheduler.costOf(request),
      begun: () => {
        open.hasBegun = true
        if (this.#open.has(number)) this.#socket.send(FROM_RUNNER.begun, number)
      },
      respond: (answer) => this.#answered(number, open, answer),
    })
  }

  #answered(number: number, { collector }: PendingCall, answer: string): void {
    this.#open.delete(number)
    if (collector === undefined) this.#reply(number, { answer })
    else collector({ answer })
    this.#answers.set(number, answer)
    this.#answerCharacters += answer.length
    if (this.#isOverfull(1)) this.#forgetOldest()
  }

  #isOverfull(share: number): boolean {
    return (
      this.#answers.size > ANSWERS_MAX * share ||
      this.#answerCharacters > ANSWER_CHARACTERS_MAX * share
    )
  }

  /**
   * Evicts many replies at once, because finding the first entry of a `Map` gets slower with each
   * entry deleted before it.
   */
  #forgetOldest(): void {
    for (const [number, answer] of this.#answers) {
      if (!this.#isOverfull(0.5)) return
      this.#answers.delete(number)
      this.#answerCharacters -= answer.length
    }
  }

  #abandon(number: number): void {
    const open = this.#open.get(number)
    if (open === undefined) return
    open.isClosed = true
    this.#open.delete(number)
    this.#deps.executor.abandon(open)
  }

  #reply(number: number, outcome: MachineCallOutcome): void {
    if (outcome === 'not_begun') this.#socket.send(FROM_RUNNER.returned, number)
    else if (outcome === 'maybe_begun') this.#socket.send(FROM_RUNNER.unknown, number)
    else this.#socket.send(FROM_RUNNER.answer, number, outcome.answer)
  }
}
