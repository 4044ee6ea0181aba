/**
 * Decides when, and in which process, the calls of clients run.
 *
 * Short calls run at once. Calls that keep a core busy wait in a queue. In each turn of the event
 * loop, other processes get from it as long as they have less to do than this one; then this one
 * runs calls for a few milliseconds. So a process that is fast, or idle, gets more.
 */
import type { Executor } from '../../../rpc/index.ts'
import type { Command, RpcRequest } from '../../../wire/index.ts'
import type { CallCosts } from './call-costs.ts'
import { CallQueue } from './call-queue.ts'
import type { CallJournal } from './journal.ts'
import { CallCounts, interruptedAnswer, type MachineCall, type Outcome } from './machine-call.ts'
import type { OutgoingLink } from './outgoing-link.ts'

export interface CallSchedulerDeps {
  readonly executor: Pick<Executor, 'execute'>
  readonly journal: CallJournal
  readonly costs: CallCosts
  readonly links: ReadonlyMap<number, OutgoingLink>
  /** Whether the node takes work. */
  isInService(): boolean
}

/**
 * How long this process runs calls before it reads its sockets again. Their answers leave together,
 * since to wake a client costs as much as many calls do. A slice takes a third of the work that
 * waits, so that new calls arrive before the rest is done.
 */
const SLICE_MIN_MS = 2
const SLICE_MAX_MS = 12
const SLICE_SHARE = 1 / 3
/**
 * Work that another process may have in hand. It must last while this one runs a slice, and does
 * not look.
 */
const BACKLOG_MS = 48
/** To copy and parse a larger request again would cost more than most functions. */
const CHARACTERS_MAX = 256 * 1024

export class CallScheduler {
  readonly counts = new CallCounts()
  readonly #deps: CallSchedulerDeps
  /** Calls of clients of this process. */
  readonly #own = new CallQueue()
  /** Calls of other processes. They are not handed on. */
  readonly #taken = new CallQueue()
  #isScheduled = false
  /** The last turn ran calls, so those that wait now may have come while it did. */
  #wasBusy = false
  #isTakenNext = false

  constructor(deps: CallSchedulerDeps) {
    this.#deps = deps
  }

  /** Whether calls move between this process and others. */
  get isSpreading(): boolean {
    return this.#deps.isInService()
  }

  get isIdle(): boolean {
    return this.#own.size === 0 && this.#taken.size === 0
  }

  /** Milliseconds of processor time; 0: too short to matter. */
  costOf({ cmds }: RpcRequest): number {
    // A graph may name functions that are about the node, so it stays where it is.
    return cmds.length === 1 ? this.#deps.costs.of((cmds[0] as Command).fun) : 0
  }

  /** A call of a client. */
  submit(call: MachineCall): void {
    if (call.costMs === 0 || call.text.length > CHARACTERS_MAX) this.#run(call)
    else {
      this.#own.push(call)
      this.wake()
    }
  }

  /** A call of another process. */
  take(call: MachineCall): void {
    this.counts.taken++
    this.#taken.push(call)
    this.wake()
  }

  /** Goes on with a call that another process had. */
  settle(call: MachineCall, outcome: Outcome): void {
    if (call.origin.isClosed) return
    if (outcome === 'not_begun') this.submit(call)
    else if (outcome === 'maybe_begun') {
      this.counts.interrupted++
      call.respond(interruptedAnswer(call.request.u))
    } else call.respond(outcome.answer)
  }

  readonly wake = (): void => {
    if (this.#isScheduled || this.isIdle) return
    this.#isScheduled = true
    setImmediate(this.#turn)
  }

  /** Runs all that waits. The executor of a node that stops refuses it. */
  flush(): void {
    for (let call = this.#next(); call !== undefined; call = this.#next()) this.#run(call)
  }

  readonly #turn = (): void => {
    // A lone call stays in an idle process. After a busy turn it leaves, so that this process is
    // free to read the next one.
    if (this.isSpreading) this.#handOver(this.#wasBusy ? 0 : 1)
    this.#wasBusy = !this.isIdle
    this.#isScheduled = this.#wasBusy
    if (!this.#wasBusy) return
    setImmediate(this.#turn)
    const shareMs = (this.#own.costMs + this.#taken.costMs) * SLICE_SHARE
    const endMs = performance.now() + Math.max(SLICE_MIN_MS, Math.min(SLICE_MAX_MS, shareMs))
    for (let call = this.#next(); call !== undefined; call = this.#next())
      if (this.#run(call) >= endMs) return
  }

  /** @param kept calls that stay in any case */
  #handOver(kept: number): void {
    const { journal, links } = this.#deps
    const nowMs = performance.now()
    while (this.#own.size > kept) {
      const link = this.#leastBusy(nowMs)
      const roomMs = Math.max(BACKLOG_MS, 1.5 * (this.#own.first as MachineCall).costMs)
      const hereMs = this.#own.costMs + this.#taken.costMs
      if (link === undefined || link.backlogMs >= Math.min(roomMs, hereMs)) break
      const call = this.#own.shift() as MachineCall
      const { isClosed, stream } = call.origin
      if (isClosed) continue
      if (stream !== undefined && call.seq > 0)
        journal.handOver(stream, call.seq, link.nextHandover)
      this.counts.handed++
      link.hand(call, (outcome) => {
        if (link.isClosed && outcome === 'not_begun') this.counts.rescued++
        this.settle(call, outcome)
      })
    }
    journal.flush()
    for (const link of links.values()) link.flush()
  }

  #leastBusy(nowMs: number): OutgoingLink | undefined {
    let best: OutgoingLink | undefined
    for (const link of this.#deps.links.values())
      if (link.takesCalls(nowMs) && (best === undefined || link.backlogMs < best.backlogMs))
        best = link
    return best
  }

  /** The two queues take turns. */
  #next(): MachineCall | undefined {
    this.#isTakenNext = !this.#isTakenNext
    if (this.#isTakenNext) return this.#taken.shift() ?? this.#own.shift()
    return this.#own.shift() ?? this.#taken.shift()
  }

  /** Returns when it had returned, by `performance.now`. */
  #run({ begun, origin, request, respond, seq, source }: MachineCall): number {
    const { costs, executor, journal } = this.#deps
    if (origin.isClosed) return 0
    if (origin.stream !== undefined && seq > 0) journal.begin(origin.stream, seq)
    const startedMs = performance.now()
    executor.execute(request, source, respond)
    const endedMs = performance.now()
    const { cmds } = request
    if (cmds.length === 1) costs.record((cmds[0] as Command).fun, endedMs - startedMs)
    begun?.()
    return endedMs
  }
}
