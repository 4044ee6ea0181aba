/** The processes of the application. Requests keep reaching a process until it has stopped. */
import { pause } from '../workflows/generated/worlds.ts'
import type { Application } from './application.ts'
import type { History } from './history.ts'
import type { Host, Site, Started } from './set-ups.ts'

interface Process extends Started {
  /** Rejects the calls that the end of the process would leave without an answer. */
  readonly calls: Set<(error: Error) => void>
}

const TRIES_MAX = 35
/** Each pause is this much longer than the one before, so the tries last for a minute. */
const RETRY_MS = 100

export class Fleet {
  /** The latest version of the application that has been deployed. */
  version = 0
  readonly #site: Site
  readonly #application: Application
  readonly #histories: readonly History[]
  readonly #processes = new Map<number, Process>()
  #nextStop = Promise.withResolvers<true>()
  #replacing: Promise<void> | undefined

  constructor(site: Site, application: Application, histories: readonly History[]) {
    this.#site = site
    this.#application = application
    this.#histories = histories
  }

  get nextStop(): Promise<true> {
    return this.#nextStop.promise
  }

  async start(): Promise<void> {
    for (let at = 0; at < this.#site.processes; at++) await this.#start(at, 0)
  }

  async stop(): Promise<void> {
    await Promise.allSettled([this.#replacing])
    // Later processes may need the first one to hand their runs back.
    for (let at = this.#site.processes - 1; at >= 0; at--) await this.#stop(at)
  }

  /** Begins to replace a process with the next version, unless a deploy is under way. */
  deploy(process: number): void {
    if (!this.#site.isDurable) return
    this.#replacing ??= this.#replace(process % this.#site.processes)
    // A failed deploy stays, so that `deployed` reports it.
    this.#replacing.catch(() => {})
  }

  async deployed(): Promise<void> {
    await this.#replacing
  }

  /** Repeats a request at any process until it succeeds, or until its error is final. */
  async ask<T>(
    request: (host: Host) => Promise<T>,
    isFinal?: (error: unknown) => boolean,
  ): Promise<T> {
    const { env } = this.#site
    for (let tries = 1; ; tries++) {
      while (this.#processes.size === 0) await (this.#replacing ?? Promise.reject(ended()))
      const { calls, host } = env.random.pick([...this.#processes.values()]) as Process
      const { promise, reject } = Promise.withResolvers<never>()
      calls.add(reject)
      try {
        return await Promise.race([request(host), promise])
      } catch (error) {
        if (tries === TRIES_MAX || isFinal?.(error)) throw error
      } finally {
        calls.delete(reject)
      }
      await pause(env, tries * RETRY_MS)
    }
  }

  async #replace(at: number): Promise<void> {
    for (const history of this.#histories) history.note(`process ${at} stops`)
    this.#nextStop.resolve(true)
    this.#nextStop = Promise.withResolvers()
    await this.#stop(at)
    await this.#start(at, this.version + 1)
    this.version++
    for (const history of this.#histories) history.note(`process ${at} has version ${this.version}`)
    this.#replacing = undefined
  }

  async #start(at: number, version: number): Promise<void> {
    const started = await this.#site.start(at, (host) => this.#application.deploy(host, version))
    this.#processes.set(at, { ...started, calls: new Set() })
  }

  async #stop(at: number): Promise<void> {
    const process = this.#processes.get(at)
    await process?.stop()
    this.#processes.delete(at)
    for (const reject of process?.calls ?? []) reject(ended())
  }
}

/** A signal for an erased run is refused, as one for an ended run is. */
export function unlessUnknown(error: unknown): false {
  if (Object(error).code === 'job_not_found') return false
  throw error
}

function ended(): Error {
  return new Error('the process has ended')
}
