/**
 * Shuts an application down on SIGINT or SIGTERM. Each part stops before the parts that it depends
 * on: web servers, workers, running calls, clients, the node, the application's cleanup, and
 * finally the process. The other nodes get a goodbye message, so they do not treat this node as
 * lost.
 *
 * Signals arrive in real time, so this file uses the process's timers rather than those of an
 * `Env`.
 */
import { constants } from 'node:os'
import {
  type LogScope,
  type OptionRule,
  type OptionRules,
  optionProblem,
  optionRules,
} from '../../../core/base/index.ts'
import { hasListeningServer, openResources } from '../../../core/platform/open-resources.ts'
import { IS_NODE } from '../../../core/platform/runtime.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import { watchRequests } from '../../host/index.ts'
import type { WebServers } from '../web/web-servers.ts'
import { closeWebServer, cutConnections, isStopStep, runStep, type StopStep } from './stop-steps.ts'
import { supervisorOf } from './supervisor.ts'

export type { StopStep }

/**
 * The components that `stopOnSignals` stops. The lists run in the order shown here, and the entries
 * of one list run concurrently. If a step fails, the error is logged and the process exits with
 * code 1.
 */
export interface StopOptions {
  /**
   * Web servers other than the attached ones, either `node:http` servers or Fastify instances. They
   * stop accepting connections and finish their requests.
   */
  readonly servers?: readonly StopStep[] | undefined
  /**
   * Consumers, leaders and the application's own work. Clients and the node are still available
   * while these stop. The node's own consumers stop at the same time and need not be listed.
   */
  readonly workers?: readonly StopStep[] | undefined
  /** Clients, which are closed when the node's running calls have ended, before it stops. */
  readonly clients?: readonly StopStep[] | undefined
  /**
   * Steps that run after the node has stopped. Use them for resources that its functions need, such
   * as a database connection pool.
   */
  readonly cleanup?: readonly StopStep[] | undefined
  /**
   * The time limit from the signal until the process exits. Each list that runs before the node
   * stops gets half of the remaining time, so that a hanging step cannot prevent the node from
   * leaving gracefully. Default: 60 s plus twice `drain_seconds`.
   */
  readonly timeoutMs?: number | undefined
}

interface StoppedNode {
  readonly settings: { readonly drainSeconds: number }
  stop(): Promise<void>
}

const SIGNALS = ['SIGINT', 'SIGTERM'] as const
const LISTS = ['servers', 'workers', 'clients', 'cleanup'] as const
type List = (typeof LISTS)[number]

const TIMEOUT_MS = 60_000
/** Time for the application's final writes after its last step. */
const LINGER_MS = 1_000
/** `setTimeout` fires immediately for delays above this value. */
const TIMER_MS_MAX = 2 ** 31 - 1

const steps: OptionRule = {
  holds: (value) => Array.isArray(value) && value.every(isStopStep),
  wanted: 'a list of functions, or of objects with a method stop or close',
}
const OPTIONS: OptionRules<StopOptions> = {
  servers: steps,
  workers: steps,
  clients: steps,
  cleanup: steps,
  timeoutMs: optionRules.positiveMilliseconds,
}

export class ProgramStop {
  /** True while the listed workers finish, which may call the node through a connection. */
  isStoppingWorkers = false
  readonly #node: StoppedNode
  readonly #web: Pick<WebServers, 'attached' | 'endPolls'>
  readonly #log: LogScope
  readonly #lists: Record<List, StopStep[]> = { servers: [], workers: [], clients: [], cleanup: [] }
  #timeoutMs: number
  #isListening = false
  /**
   * True if the application passed options, in which case its work is assumed to be in the lists.
   */
  #hasOptions = false
  /**
   * True if the application, or another node in it, also handles these signals and may need more
   * time.
   */
  #hasOtherListeners = false
  /** The deadline on the `performance.now()` clock. It is set when the signal arrives. */
  #deadlineMs = 0
  /** What the shutdown is currently waiting for. Used in log messages. */
  #waitingFor = ''
  /** Resolves when there is no need to wait for the web servers any longer. */
  readonly #serversDone = Promise.withResolvers<void>()
  #ended: Promise<void> | undefined

  constructor(node: StoppedNode, web: Pick<WebServers, 'attached' | 'endPolls'>, log: LogScope) {
    this.#node = node
    this.#web = web
    this.#log = log
    this.#timeoutMs = TIMEOUT_MS + 2 * node.settings.drainSeconds * 1000
  }

  /** A promise that resolves after the last step, or undefined if no signal has arrived yet. */
  get ended(): Promise<void> | undefined {
    return this.#ended
  }

  /**
   * Adds steps and starts listening for the signals.
   * @throws {InvalidOptionError} If an option is invalid.
   */
  add(options: StopOptions): void {
    const problem = optionProblem('stopOnSignals', options, OPTIONS)
    if (problem !== undefined) throw new InvalidOptionError(problem)
    this.#hasOptions ||= Object.keys(options).length > 0
    for (const list of LISTS) this.#lists[list].push(...(options[list] ?? []))
    this.#timeoutMs = options.timeoutMs ?? this.#timeoutMs
    if (this.#isListening) return
    this.#isListening = true
    this.#hasOtherListeners = isHandled()
    for (const signal of SIGNALS) process.on(signal, this.#onSignal)
    process.on('SIGHUP', this.#onHangUp)
    watchRequests()
  }

  /**
   * Stops the workers. The node calls this after a signal, before it drains. A framework may stop
   * the node as part of closing its server and wait for that, so the servers count as done from
   * this point on.
   * @param ownConsumers Resolves when the node's own consumers have finished.
   */
  async stopWorkers(ownConsumers: Promise<void> | false): Promise<void> {
    this.#serversDone.resolve()
    this.isStoppingWorkers = this.#lists.workers.length > 0
    const workers = this.#runList('workers').then(() => (this.isStoppingWorkers = false))
    await this.#waitHalf('workers', Promise.all([ownConsumers, workers]))
    this.#waitingFor = 'the node'
  }

  /**
   * @param calls Resolves when the node's running calls, which may need the clients, have ended.
   */
  async closeClients(calls: Promise<void> | undefined): Promise<void> {
    if (calls !== undefined) await this.#waitHalf('calls', calls)
    await this.#waitHalf('clients', this.#runList('clients'))
    this.#waitingFor = 'the node'
  }

  /**
   * Stops listening when the node has stopped without a signal. The listeners stay if the
   * application has listed other things for a signal to stop.
   */
  release(): void {
    if (this.#ended !== undefined || LISTS.some((list) => this.#lists[list].length > 0)) return
    for (const signal of SIGNALS) process.off(signal, this.#onSignal)
    process.off('SIGHUP', this.#onHangUp)
    this.#isListening = false
  }

  readonly #onSignal = (): void => {
    // With no listener left, a second signal ends the process even if its thread is blocked.
    for (const signal of SIGNALS) process.off(signal, this.#onSignal)
    if (isHandled()) {
      this.#hasOtherListeners = true
      // Deno would call a listener that is added now for the signal that it is delivering.
      if (IS_NODE) exitOnNextSignal()
      else queueMicrotask(exitOnNextSignal)
    }
    this.#deadlineMs = performance.now() + this.#timeoutMs
    this.#ended = this.#stopAll()
  }

  /** Without a listener, SIGHUP would end the process without a drain or a goodbye. */
  readonly #onHangUp = (): void => {
    if (process.listenerCount('SIGHUP') > 1 || this.#ended !== undefined) return
    if (supervisorOf(null) === 'systemd') {
      this.#log.warn(
        'SIGHUP is ignored: this program has nothing to reload. Restart it, or start it with mpreg run',
      )
      return
    }
    process.exitCode = 128 + constants.signals.SIGHUP
    this.#onSignal()
  }

  async #stopAll(): Promise<void> {
    const limit = later(this.#timeoutMs, () => this.#giveUp())
    this.#web.endPolls()
    let servers = this.#closeServers()
    if (servers !== undefined) {
      const done = Promise.race([servers, this.#serversDone.promise])
      if (!(await this.#waitHalf('servers', done))) {
        this.#cutServers()
        // Stop waiting for the servers, because sockets that another library has upgraded stay open
        // even now.
        servers = undefined
      }
    }
    await this.#attempt('the node', () => this.#node.stop())
    this.#waitingFor = 'servers and cleanup'
    if (!this.#hasOtherListeners) await this.#finishRequests()
    await Promise.all([servers, this.#runList('cleanup')])
    clearTimeout(limit)
    // PM2 listens on this channel, which would keep the process alive until PM2 kills it.
    if (supervisorOf(null) === 'pm2') process.channel?.unref?.()
    later(LINGER_MS, () => this.#exitUnlessWorking())?.unref()
  }

  /** Waits for the requests of web servers that the program has neither attached nor listed. */
  async #finishRequests(): Promise<void> {
    const cut = await watchRequests().finish(this.#deadlineMs - performance.now() - LINGER_MS)
    if (cut === 0) return
    process.exitCode = 1
    this.#log.error(
      `stopOnSignals: ${cut} HTTP requests have not ended. If they need longer, raise timeoutMs`,
    )
  }

  /**
   * Runs only if something is keeping the process alive. Work that this class does not know about
   * may continue until the deadline.
   */
  #exitUnlessWorking(): void {
    const leftMs = this.#deadlineMs - performance.now()
    const hasNamedParts = this.#hasOptions || this.#web.attached.length > 0
    // A process with a listening server never exits by itself, and would accept requests without
    // its node.
    if (!this.#hasOtherListeners && (hasNamedParts || hasListeningServer())) {
      this.#exit()
      return
    }
    later(leftMs, () => this.#exit())?.unref()
    if (this.#hasOtherListeners) return
    this.#log.warn(
      `stopOnSignals: the node has stopped, and the program has ${secondsText(leftMs)} to end. Still open: ${openResources().join(', ')}. To end sooner, list its parts in the options`,
    )
  }

  /** Returns undefined if there are no servers to close. */
  #closeServers(): Promise<unknown> | undefined {
    const closing = [
      ...this.#web.attached.map(({ options, server }) =>
        this.#attempt('a web server', () => closeWebServer(server, options.closeServer)),
      ),
      ...this.#lists.servers.map((step, i) => this.#attempt(`servers[${i}]`, () => runStep(step))),
    ]
    return closing.length === 0 ? undefined : Promise.all(closing)
  }

  #cutServers(): void {
    for (const { server } of this.#web.attached) cutConnections(server)
    for (const step of this.#lists.servers) cutConnections(step)
  }

  #runList(list: List): Promise<unknown> {
    return Promise.all(
      this.#lists[list].map((step, i) => this.#attempt(`${list}[${i}]`, () => runStep(step))),
    )
  }

  /** Never rejects, so that the other steps continue. */
  async #attempt(what: string, run: () => unknown): Promise<void> {
    try {
      await run()
    } catch (error) {
      process.exitCode = 1
      this.#log.error(`stopOnSignals: ${what} failed`, error)
    }
  }

  /** Waits for `done` for at most half of the remaining time. Resolves with false on timeout. */
  async #waitHalf(list: List | 'calls', done: Promise<unknown>): Promise<boolean> {
    this.#waitingFor = list
    const waitMs = (this.#deadlineMs - performance.now()) / 2
    const overdue = Promise.withResolvers<boolean>()
    const timer = later(waitMs, () => overdue.resolve(false))
    const isInTime = await Promise.race([done.then(() => true), overdue.promise])
    clearTimeout(timer)
    if (isInTime) return true
    process.exitCode = 1
    this.#log.error(
      `stopOnSignals: the ${list} have not ended after ${secondsText(waitMs)}, and the shutdown continues. If they need longer, raise timeoutMs`,
    )
    return false
  }

  #giveUp(): void {
    this.#log.error(
      `stopOnSignals: ${this.#waitingFor} did not end within the timeoutMs of ${secondsText(this.#timeoutMs)}. The process ends now`,
    )
    process.exit(1)
  }

  #exit(): void {
    this.#log.info(`stopOnSignals ends the process. Still open: ${openResources().join(', ')}`)
    process.exit()
  }
}

function isHandled(): boolean {
  return SIGNALS.some((signal) => process.listenerCount(signal) > 0)
}

function exitOnNextSignal(): void {
  for (const signal of SIGNALS) process.prependOnceListener(signal, exitBySignal)
}

/** Exits with the code that a shell reports for a process killed by this signal. */
function exitBySignal(signal: NodeJS.Signals): void {
  process.exit(128 + constants.signals[signal])
}

/** Returns undefined, and sets no timer, if the delay is effectively unlimited. */
function later(ms: number, run: () => void): NodeJS.Timeout | undefined {
  return ms > TIMER_MS_MAX ? undefined : setTimeout(run, Math.max(0, ms))
}

function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
