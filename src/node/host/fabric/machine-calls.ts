/**
 * Handles client calls in one process of a machine. Calls are spread over the cores
 * (call-scheduler.ts), and survive the death of a process that had not started them (journal.ts).
 *
 * Calls travel to other processes over local sockets, not over fabric links. A call arrives exactly
 * as the client sent it, together with its caller, and its reply is passed back unparsed.
 */

import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { resolveAliases } from '../../../core/rpc/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import { CallCosts } from '../processes/calls/call-costs.ts'
import { CallScheduler } from '../processes/calls/call-scheduler.ts'
import {
  type CallingSession,
  ClientCalls,
  type ClientCallsDeps,
  type ClientPort,
} from '../processes/calls/client-calls.ts'
import { IncomingLink } from '../processes/calls/incoming-link.ts'
import { CallJournal, readJournal } from '../processes/calls/journal.ts'
import type { CallCounts, MachineCallOutcome } from '../processes/calls/machine-call.ts'
import { OutgoingLink } from '../processes/calls/outgoing-link.ts'
import { filesOf } from '../processes/machine-files.ts'
import type { Assignment } from '../processes/messages.ts'
import type { SupervisorChannel } from '../processes/supervisor-channel.ts'

type Settle = (outcome: MachineCallOutcome) => void

/**
 * How long a repeated call waits for the report that its original process has exited. If no report
 * arrives, only the connection broke.
 */
const END_REPORTED_MS = 5_000
/**
 * The fraction of the drain time after which clients are moved even if they have long calls
 * running.
 */
const URGENT_AFTER_SHARE = 1 / 3

export class MachineCalls {
  readonly #host: NodeHost
  readonly #assignment: Assignment
  readonly #channel: Pick<SupervisorChannel, 'observe' | 'report' | 'running'>
  readonly #journal: CallJournal
  readonly #scheduler: CallScheduler
  readonly #server: Server
  readonly #clients = new Set<ClientCalls>()
  readonly #clientDeps: ClientCallsDeps
  /** Both maps are keyed by the id of the other process. */
  readonly #outgoing = new Map<number, OutgoingLink>()
  readonly #incoming = new Map<number, IncomingLink>()
  /**
   * Caches the journal that was read last, because the clients of a dead process all arrive at
   * about the same time.
   */
  #cachedJournal:
    | { readonly id: number; readonly fateOf: ReturnType<typeof readJournal> }
    | undefined
  /**
   * The monotonic time from which clients are moved urgently. Undefined unless the process is
   * leaving.
   */
  #urgentFromMs: number | undefined
  #stopObserving: (() => void) | undefined

  constructor(
    host: NodeHost,
    assignment: Assignment,
    channel: Pick<SupervisorChannel, 'observe' | 'report' | 'running'>,
  ) {
    const { declarations, drain, env, executor, settings } = host
    this.#host = host
    this.#assignment = assignment
    this.#channel = channel
    const journal = new CallJournal(filesOf(assignment.directory, assignment.id), (error) =>
      env.log
        .scope('server')
        .warn(`calls that wait in this process fail if it dies: no journal: ${errorLine(error)}`),
    )
    this.#journal = journal
    const scheduler = new CallScheduler({
      executor: {
        execute: (request, source, respond) =>
          executor.execute(resolveAliases(request, host.functionNames), source, respond),
      },
      journal,
      costs: new CallCosts((fun) => this.#mayMove(fun)),
      links: this.#outgoing,
      isInService: () => !drain.isOn && !executor.isStopping && this.#urgentFromMs === undefined,
    })
    this.#scheduler = scheduler
    this.#clientDeps = {
      processId: assignment.id,
      journal,
      scheduler,
      requestsMax: settings.rpcRequestsPerConnectionMax,
      isWaiting: (fun) => declarations.waitingFunctions.has(fun),
      urls: () => channel.report.processes.flatMap(({ url }) => url ?? []),
      inquire: (ticket, seq, settle) => this.#inquire(ticket, seq, settle),
      closed: (calls) => this.#onClientClosed(calls),
    }
    const linkDeps = {
      executor,
      journal,
      scheduler,
      introduced: (id: number, link: IncomingLink) => void this.#incoming.set(id, link),
      collect: (id: number, number: number, settle: Settle) => this.#collect(id, number, settle),
    }
    this.#server = createServer((socket) => new IncomingLink(socket, linkDeps))
  }

  get counts(): Readonly<CallCounts> {
    return this.#scheduler.counts
  }

  async open(): Promise<void> {
    const { directory, id } = this.#assignment
    this.#server.listen({ path: filesOf(directory, id).socket, exclusive: true })
    await once(this.#server, 'listening')
    this.#stopObserving = this.#channel.observe(() => this.#updateLinks())
    this.#updateLinks()
  }

  accept(session: CallingSession, port: ClientPort): ClientCalls {
    const calls = new ClientCalls(session, port, this.#clientDeps)
    this.#clients.add(calls)
    return calls
  }

  /** Starts leaving. From now on, calls stay in the process that has them. */
  leave(drainMs: number): void {
    this.#urgentFromMs = this.#host.env.clock.monotonic() + drainMs * URGENT_AFTER_SHARE
  }

  /**
   * Advances the move of each client on the shared ports by one step. Returns true once all have
   * left and no call is waiting for a core.
   */
  moveClients(): boolean {
    const nowMs = this.#host.env.clock.monotonic()
    const moving = [...this.#clients].filter(({ isPeer, isShared }) => isShared && !isPeer)
    for (const calls of moving) calls.move(nowMs, nowMs >= (this.#urgentFromMs ?? nowMs))
    return moving.length === 0 && this.#scheduler.isIdle
  }

  /** Whether all calls have been answered, except those that only wait for an event. */
  isIdle(): boolean {
    const { isWaiting } = this.#clientDeps
    return (
      this.#scheduler.isIdle &&
      [...this.#outgoing.values()].every((link) => link.isIdle) &&
      this.#host.executor.requests().every(({ cmds }) => cmds.every(({ fun }) => isWaiting(fun)))
    )
  }

  /**
   * Answers every open call. When a node stops, a client assumes that any unanswered call never
   * started.
   */
  close(): void {
    this.#stopObserving?.()
    this.#server.close()
    for (const link of this.#incoming.values()) link.close()
    for (const link of this.#outgoing.values()) link.close()
    this.#scheduler.flush()
    this.#journal.close()
  }

  #mayMove(fun: string): boolean {
    const { declarations, registry } = this.#host
    if (declarations.builtins.isBuiltin(fun)) return false
    return registry.list().some(({ name, scope }) => name === fun && scope !== 'local')
  }

  #updateLinks(): void {
    const { directory, id: ownId } = this.#assignment
    const { ended, processes } = this.#channel.report
    for (const [id, link] of this.#outgoing) if (link.isClosed) this.#outgoing.delete(id)
    for (const { id } of this.#channel.running(ownId)) {
      if (id === null || this.#outgoing.has(id)) continue
      const link = new OutgoingLink(ownId, id, filesOf(directory, id), this.#scheduler.wake)
      this.#outgoing.set(id, link)
    }
    // Clients collect their replies within seconds, so it is enough to keep as many closed links as
    // there are slots.
    const kept = ended.slice(-processes.length)
    for (const [id, link] of this.#incoming)
      if (link.isClosed && ended.includes(id) && !kept.includes(id)) this.#incoming.delete(id)
  }

  #onClientClosed(calls: ClientCalls): void {
    this.#clients.delete(calls)
    for (const link of this.#outgoing.values()) link.abandon(calls)
  }

  /**
   * A live process may still start the call, so its journal proves nothing until the process has
   * exited.
   */
  #inquire(ticket: string, seq: number, settle: Settle): void {
    const id = Number.parseInt(ticket, 10)
    const hasEnded = (): boolean => this.#channel.report.ended.includes(id)
    const decide = (): void => {
      cancel()
      stopObserving()
      if (hasEnded()) this.#lookUp(id, ticket, seq, settle)
      else settle('maybe_begun')
    }
    const cancel = this.#host.env.timers.after(END_REPORTED_MS, decide)
    const stopObserving = this.#channel.observe(() => {
      if (hasEnded()) decide()
    })
    if (hasEnded() || id === this.#assignment.id) decide()
  }

  #lookUp(id: number, ticket: string, seq: number, settle: Settle): void {
    if (this.#cachedJournal?.id !== id)
      this.#cachedJournal = { id, fateOf: readJournal(filesOf(this.#assignment.directory, id)) }
    const fate = this.#cachedJournal.fateOf(ticket, seq)
    if (typeof fate === 'string') {
      settle(fate)
      return
    }
    const link = this.#outgoing.get(fate.processId)
    if (fate.processId === this.#assignment.id) this.#collect(id, fate.number, settle)
    else if (link === undefined || link.isClosed) settle('maybe_begun')
    else link.collect(id, fate.number, settle)
  }

  #collect(from: number, number: number, settle: Settle): void {
    const link = this.#incoming.get(from)
    if (link === undefined) settle('maybe_begun')
    else link.collect(number, settle)
  }
}
