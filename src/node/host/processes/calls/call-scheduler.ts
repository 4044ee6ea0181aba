/**
 * Decides when, and in which process, the calls of clients run.
 *
 * Short calls run immediately. CPU-heavy calls wait in a queue. In each turn of the event loop,
 * queued calls are handed to other processes as long as those have less work than this one. This
 * process then runs calls for a few milliseconds. As a result, a fast or idle process gets more
 * calls.
 */
import type { Executor } from '../../../../core/rpc/index.ts'
import type { Command, RpcRequest } from '../../../../core/wire/index.ts'
import type { CallCosts } from './call-costs.ts'
import { CallQueue } from './call-queue.ts'
import type { CallJournal } from './journal.ts'
import {
  CallCounts,
  interruptedAnswer,
  type MachineCall,
  type MachineCallOutcome,
} from './machine-call.ts'
import type { OutgoingLink } from './outgoing-link.ts'

export interface CallSchedulerDeps {
  readonly executor: Pick<Executor, 'execute'>
  readonly journal: CallJournal
  readonly costs: CallCosts
  readonly links: ReadonlyMap<number, OutgoingLink>
  /** Whether the node accepts work. */
  isInService(): boolean
}

/**
 * How long this process runs calls before it reads its sockets again. The replies of a slice are
 * sent together, because waking a client costs as much as many calls. A slice covers a third of the
 * queued work, so that new calls arrive before the rest is done.
 */
const SLICE_MIN_MS = 2
const SLICE_MAX_MS = 12
const SLICE_SHARE = 1 / 3
/**
 * The backlog that another process may be given. It must last while this process runs a slice and
 * hands over nothing.
 */
const BACKLOG_MS = 48
/**
 * Larger requests are not handed over, because copying and parsing them again would cost more than
 * most functions do.
 */
const CHARACTERS_MAX = 256 * 1024

export class CallScheduler {
  readonly counts = new CallCounts()
  readonly #deps: CallSchedulerDeps
  /** Calls from the clients of this process. */
  readonly #own = new CallQueue()
  /** Calls handed over by other processes. They are not handed on again. */
  readonly #taken = new CallQueue()
  #isScheduled = false
  /**
   * True if the previous turn ran calls. The calls that are now waiting may then have arrived
   * during that turn.
   */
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

  /** Returns the expected CPU time of a request in ms, or 0 if it is too short to matter. */
  costOf({ cmds }: RpcRequest): number {
    // A request with several commands may include functions that are specific to this node, so it
    // is never moved.
    return cmds.length === 1 ? this.#deps.costs.of((cmds[0] as Command).fun) : 0
  }

  /** Accepts a call from a client. */
  submit(call: MachineCall): void {
    if (call.costMs === 0 || call.text.length > CHARACTERS_MAX) this.#run(call)
    else {
      this.#own.push(call)
      this.wake()
    }
  }

  /** Accepts a call from another process. */
  take(call: MachineCall): void {
    this.counts.taken++
    this.#taken.push(call)
    this.wake()
  }

  /** Continues a call that was at another process, according to its outcome there. */
  settle(call: MachineCall, outcome: MachineCallOutcome): void {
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

  /** Runs all waiting calls. If the node is stopping, the executor refuses them. */
  flush(): void {
    for (let call = this.#next(); call !== undefined; call = this.#next()) this.#run(call)
  }

  readonly #turn = (): void => {
    // An idle process keeps a single call for itself. After a busy turn it hands over even that
    // call, so that it is free to read the next one.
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

  /** @param kept The number of calls that always stay in this process. */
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

  /** Alternates between the two queues. */
  #next(): MachineCall | undefined {
    this.#isTakenNext = !this.#isTakenNext
    if (this.#isTakenNext) return this.#taken.shift() ?? this.#own.shift()
    return this.#own.shift() ?? this.#taken.shift()
  }

  /** Runs a call. Returns the `performance.now()` time at which its synchronous part ended. */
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
