/**
 * A client whose link to its node can be slow, refuse requests, deliver them after their
 * repetition, freeze, or die with its process.
 */
import { type Env, silentLog } from '../../../../src/core/base/index.ts'
import { NotConnectedError } from '../../../../src/core/client/errors.ts'
import type { CallOptions } from '../../../../src/core/client/options.ts'
import { QueueClient } from '../../../../src/jobs/api/queue-client.ts'
import { pause, stragglingMs, type World } from './worlds.ts'

export type AnswerListener = (fun: string, kwargs: Record<string, unknown>, answer: unknown) => void

/** An engine that loops would keep the test from ending, so its further writes get no answer. */
export const WRITES_MAX = 300
const NEVER = new Promise<never>(() => {})
const LINK_CHECK_MS = 250

export class FaultyClient extends QueueClient {
  /** Its timers stop when the client crashes. */
  readonly env: Env
  readonly #world: World
  readonly #index: number
  readonly #life: { isAlive: boolean }
  /** The functions and runs whose latest request was held back. The next one passes. */
  readonly #repeating = new Set<string>()
  onAnswer: AnswerListener | undefined
  /** The request that completes a run waits for this. */
  beforeCompletion: ((id: string) => Promise<void> | undefined) | undefined
  /** The next answer of a function with this text in its name arrives late. */
  late: { readonly fun: string; readonly ms: number } | undefined
  /** Some requests to the functions that match fail at once, and reach the node later. */
  stragglers: RegExp | undefined
  refusesUntilMs = 0
  frozenUntilMs = 0

  constructor(world: World, index: number) {
    const life = { isAlive: true }
    const { timers } = world.env
    const env: Env = {
      ...world.env,
      log: silentLog,
      timers: {
        ...timers,
        after: (ms, fn) => timers.after(ms, () => life.isAlive && fn()),
        every: (ms, fn) => timers.every(ms, () => life.isAlive && fn()),
      },
    }
    super(env, {})
    this.env = env
    this.#life = life
    this.#world = world
    this.#index = index
  }

  get isAlive(): boolean {
    return this.#life.isAlive
  }

  crash(): void {
    this.#life.isAlive = false
  }

  override callFunction(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    return this.callWith(options, fun, ...args)
  }

  async callWith(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    this.flushSends()
    if (Number(options.kwargs?.place) > WRITES_MAX) await NEVER
    if (fun === 'queue_job_complete') await this.beforeCompletion?.(`${options.kwargs?.job_id}`)
    await this.#pass()
    if (this.#straggles(fun, options.kwargs ?? {})) {
      void this.#deliverLater(options, fun, args)
      throw lost()
    }
    const [outcome] = await Promise.allSettled([this.#ask(options, fun, args)])
    if (outcome.status === 'fulfilled') this.onAnswer?.(fun, options.kwargs ?? {}, outcome.value)
    const { late } = this
    const isEmpty = outcome.status === 'fulfilled' && JSON.stringify(outcome.value) === '[]'
    if (late !== undefined && new RegExp(late.fun).test(fun) && !isEmpty) {
      this.late = undefined
      await pause(this.env, late.ms)
    }
    await this.#pass()
    if (outcome.status === 'rejected') throw outcome.reason
    return outcome.value
  }

  #straggles(fun: string, kwargs: Readonly<Record<string, unknown>>): boolean {
    if (!this.stragglers?.test(fun)) return false
    const key = `${fun} ${kwargs.job_id ?? kwargs.message_id}`
    // A second extension that fails could end the delivery.
    if (fun === 'queue_extend' ? this.#repeating.has(key) : this.#repeating.delete(key))
      return false
    if (this.env.random.next() < 0.5) return false
    this.#repeating.add(key)
    return true
  }

  /** The request is on its way, so it arrives even if this client has crashed. */
  async #deliverLater({ kwargs }: CallOptions, fun: string, args: unknown[]): Promise<void> {
    const { env } = this.#world
    await pause(env, stragglingMs(env))
    await Promise.allSettled([this.#world.node(this.#index)?.callWith({ kwargs }, fun, ...args)])
  }

  /** A request or an answer passes the link. */
  async #pass(): Promise<void> {
    const { clock, random } = this.env
    if (this.frozenUntilMs > clock.monotonic())
      await pause(this.env, this.frozenUntilMs - clock.monotonic())
    if (!this.isAlive) await NEVER
    if (clock.monotonic() < this.refusesUntilMs && random.next() < 0.3) throw lost()
  }

  /** Like a connection, the request fails when its node goes down. */
  async #ask(options: CallOptions, fun: string, args: readonly unknown[]): Promise<unknown> {
    const node = this.#world.node(this.#index)
    if (node === undefined) return pause(this.env, LINK_CHECK_MS).then(() => Promise.reject(lost()))
    const isUp = () => this.#world.node(this.#index) === node
    const down = Promise.withResolvers<never>()
    const { clock, timers } = this.#world.env
    const { kwargs, timeoutMs = 30_000 } = options
    const deadlineMs = clock.monotonic() + timeoutMs
    const stop = timers.every(LINK_CHECK_MS, () => {
      if (!isUp() || !this.isAlive || clock.monotonic() > deadlineMs) down.reject(lost())
    })
    try {
      const answer = await Promise.race([node.callWith({ kwargs }, fun, ...args), down.promise])
      if (!isUp()) throw lost()
      return answer
    } catch (error) {
      throw isUp() ? error : lost()
    } finally {
      stop()
    }
  }
}

function lost(): Error {
  return new NotConnectedError('the link is down')
}
