/**
 * Ends a program on SIGINT or SIGTERM, each part before those that it needs: web servers, workers,
 * clients, the node, the program's cleanup, and the process. The other nodes get a goodbye, and do
 * not take this one for lost.
 *
 * Signals come in real time, so this file uses the timers of the process and not those of an `Env`.
 */
import { constants } from 'node:os'
import {
  type LogScope,
  type OptionRule,
  type OptionRules,
  optionProblem,
  optionRules,
} from '../../base/index.ts'
import { InvalidOptionError } from '../../wire/index.ts'
import type { WebServers } from '../web/web-servers.ts'
import { watchRequests } from './running-requests.ts'
import { closeWebServer, cutConnections, isStopStep, runStep, type StopStep } from './stop-steps.ts'
import { supervisorOf } from './supervisor.ts'

export type { StopStep }

/**
 * The lists run in this order, and the entries of a list at the same time. One that fails is
 * logged, and the process ends with code 1.
 */
export interface StopOptions {
  /**
   * Web servers besides the attached ones: of `node:http`, or a Fastify instance. They stop
   * accepting, and finish their requests.
   */
  readonly servers?: readonly StopStep[] | undefined
  /**
   * Consumers, leaders and the program's own work. Clients and node still serve them. The node's
   * own consumers end with them, unlisted.
   */
  readonly workers?: readonly StopStep[] | undefined
  /** Closed before the node drains and stops. */
  readonly clients?: readonly StopStep[] | undefined
  /**
   * After the node has stopped: what its functions need, such as a pool of database connections.
   */
  readonly cleanup?: readonly StopStep[] | undefined
  /**
   * From the signal to the end of the process. Each list before the node gets half of the time that
   * is left, so that one that hangs can not prevent the goodbye. Default: 60 s plus twice
   * `drain_seconds`.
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
/** For the last writes of a program after its last step. */
const LINGER_MS = 1_000
/** setTimeout fires at once beyond it. */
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
  readonly #node: StoppedNode
  readonly #web: Pick<WebServers, 'attached'>
  readonly #log: LogScope
  readonly #lists: Record<List, StopStep[]> = { servers: [], workers: [], clients: [], cleanup: [] }
  #timeoutMs: number
  #isListening = false
  /** The program has passed options, so its work is in the lists. */
  #hasOptions = false
  /** The program, or another node in it, handles these signals too, and may need longer. */
  #hasOtherListeners = false
  /** By `performance.now()`; set by the signal. */
  #deadlineMs = 0
  /** What is waited for, for the log. */
  #waitingFor = ''
  /** Resolves when the web servers need no more waiting for. */
  readonly #serversDone = Promise.withResolvers<void>()
  #ended: Promise<void> | undefined

  constructor(node: StoppedNode, web: Pick<WebServers, 'attached'>, log: LogScope) {
    this.#node = node
    this.#web = web
    this.#log = log
    this.#timeoutMs = TIMEOUT_MS + 2 * node.settings.drainSeconds * 1000
  }

  /** Resolves after the last step. Undefined: there was no signal yet. */
  get ended(): Promise<void> | undefined {
    return this.#ended
  }

  /**
   * Adds steps, and listens for the signals.
   * @throws InvalidOptionError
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
   * Ends workers and clients. The node calls it after a signal, before it drains. A framework stops
   * the node as a part of closing its server, and waits for that: so the servers count as done from
   * here on.
   * @param ownConsumers the end of the node's consumers, which may need the clients
   */
  async finishWork(ownConsumers: Promise<void> | false): Promise<void> {
    this.#serversDone.resolve()
    await this.#waitHalf('workers', Promise.all([ownConsumers, this.#runList('workers')]))
    await this.#waitHalf('clients', this.#runList('clients'))
    this.#waitingFor = 'the node'
  }

  readonly #onSignal = (): void => {
    // Without a listener, the next signal ends the process even while its thread is blocked.
    for (const signal of SIGNALS) process.off(signal, this.#onSignal)
    if (isHandled()) {
      this.#hasOtherListeners = true
      for (const signal of SIGNALS) process.prependOnceListener(signal, exitBySignal)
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
    let servers = this.#closeServers()
    if (servers !== undefined) {
      const done = Promise.race([servers, this.#serversDone.promise])
      if (!(await this.#waitHalf('servers', done))) {
        this.#cutServers()
        // Sockets that another library has upgraded stay open even now.
        servers = undefined
      }
    }
    await this.#attempt('the node', () => this.#node.stop())
    this.#waitingFor = 'servers and cleanup'
    if (!this.#hasOtherListeners) await this.#finishRequests()
    await Promise.all([servers, this.#runList('cleanup')])
    clearTimeout(limit)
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
   * Runs only if something keeps the process alive. Work of which this class knows nothing has
   * until the deadline.
   */
  #exitUnlessWorking(): void {
    const leftMs = this.#deadlineMs - performance.now()
    const hasNamedParts = this.#hasOptions || this.#web.attached.length > 0
    // A process with a listening server never ends by itself, and would take requests without its
    // node.
    const hasServer = process.getActiveResourcesInfo().includes('TCPServerWrap')
    if (!this.#hasOtherListeners && (hasNamedParts || hasServer)) {
      this.#exit()
      return
    }
    later(leftMs, () => this.#exit())?.unref()
    if (this.#hasOtherListeners) return
    this.#log.warn(
      `stopOnSignals: the node has stopped, and the program has ${secondsText(leftMs)} to end. Still open: ${openResources()}. To end sooner, list its parts in the options`,
    )
  }

  /** Undefined: there are none. */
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

  /** Never rejects: the other steps go on. */
  async #attempt(what: string, run: () => unknown): Promise<void> {
    try {
      await run()
    } catch (error) {
      process.exitCode = 1
      this.#log.error(`stopOnSignals: ${what} failed`, error)
    }
  }

  /** Waits for half of the time that is left. False: that was not enough. */
  async #waitHalf(list: List, done: Promise<unknown>): Promise<boolean> {
    this.#waitingFor = list
    const waitMs = (this.#deadlineMs - performance.now()) / 2
    const overdue = Promise.withResolvers<boolean>()
    const timer = later(waitMs, () => overdue.resolve(false))
    const isInTime = await Promise.race([done.then(() => true), overdue.promise])
    clearTimeout(timer)
    if (isInTime) return true
    process.exitCode = 1
    this.#log.error(
      `stopOnSignals: the ${list} have not ended after ${secondsText(waitMs)}, and the stop goes on. If they need longer, raise timeoutMs`,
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
    this.#log.info(`stopOnSignals ends the process. Still open: ${openResources()}`)
    process.exit()
  }
}

function openResources(): string {
  return [...new Set(process.getActiveResourcesInfo())].join(', ')
}

function isHandled(): boolean {
  return SIGNALS.some((signal) => process.listenerCount(signal) > 0)
}

/** With the code that a shell reports for a process that the signal has ended. */
function exitBySignal(signal: NodeJS.Signals): void {
  process.exit(128 + constants.signals[signal])
}

/** Undefined: the time is as good as unlimited. */
function later(ms: number, run: () => void): NodeJS.Timeout | undefined {
  return ms > TIMER_MS_MAX ? undefined : setTimeout(run, Math.max(0, ms))
}

function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
