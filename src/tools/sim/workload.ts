/**
 * The client workload that runs on a fabric while faults are injected. It checks the guarantees
 * that clients rely on: each call runs at most once and is answered exactly once, with a value or a
 * typed error, and each message reaches a subscriber at most once.
 */
import { matchesTopicGlob, type Random } from '../../core/base/index.ts'
import type { Fabric, SimClient } from './fabric-api.ts'

/**
 * The longest time that a call may remain unanswered: 30 s for dialling, 35 s for the reply, and a
 * small margin.
 */
const CALL_OPEN_MAX_MS = 70_000

/** One in this many calls is accompanied by a burst of additional calls made by the same node. */
const BURST_EVERY = 3
const BURST_CALLS = 4

export interface WorkloadCounters {
  values: number
  errors: number
  published: number
  delivered: number
}

interface OpenCall {
  readonly index: number
  readonly fun: string
  readonly sinceMs: number
  /** Returns whether the process that made the call has exited. */
  readonly isGone: (() => boolean) | undefined
}

export class Workload {
  readonly counters: WorkloadCounters = {
    values: 0,
    errors: 0,
    published: 0,
    delivered: 0,
  }

  readonly #fabric: Fabric
  readonly #open = new Map<number, OpenCall>()
  readonly #executions = new Map<number, string>()
  readonly #clients = new Map<number, Promise<SimClient>>()
  readonly #offered = new Set<string>()
  #lastId = 0

  constructor(fabric: Fabric) {
    this.#fabric = fabric
  }

  /** The number of calls that have not been answered yet. */
  get open(): number {
    return this.#open.size
  }

  /** Registers a function that returns its node's name and the id of the call. */
  offer(index: number, name: string): void {
    if (this.#offered.has(`${index} ${name}`)) return
    this.#offered.add(`${index} ${name}`)
    const answer = (id: number) => `n${index} ${id}`
    this.#fabric.register(
      index,
      name,
      (id: number) => {
        this.#ran(id, `n${index}`)
        // Some calls are delayed, so that faults can occur while they are running.
        if (id % 3 !== 0) return answer(id)
        return new Promise((resolve) =>
          this.#fabric.env(index).timers.after(100 * (id % 50), () => resolve(answer(id))),
        )
      },
      { params: { id: 'int' } },
    )
  }

  /** Unregisters a function that `offer` registered. */
  withdraw(index: number, name: string): void {
    if (this.#offered.delete(`${index} ${name}`)) this.#fabric.unregister(index, name)
  }

  call(index: number, fun: string): void {
    this.#startCall(index, fun, (id) =>
      this.#clientOf(index).then((client) => client.call(fun, id)),
    )
    // A client's calls arrive one by one, whereas calls that a node makes in the same turn are sent
    // together. The burst covers the second case.
    if (this.#lastId % BURST_EVERY !== 0 || !this.#fabric.live.includes(index)) return
    const node = this.#fabric.node(index)
    // A node's own calls are abandoned when its process exits.
    const isGone = (): boolean =>
      !this.#fabric.live.includes(index) || this.#fabric.node(index) !== node
    for (let i = 0; i < BURST_CALLS; i++)
      this.#startCall(
        index,
        fun,
        (id) => node.callWith({ raiseRemoteFailures: false }, fun, id).then(thrown),
        isGone,
      )
  }

  subscribe(index: number, pattern: string): void {
    const name = `c${index}.sub${++this.#lastId}`
    this.#clientOf(index)
      .then((client) => client.subscribe(pattern, this.#watchSubscription(name, pattern)))
      .then(
        () => this.#fabric.note(name, `subscribed to ${pattern}`),
        (error) => this.#failed(`subscribe ${pattern}`, index, error),
      )
  }

  publish(index: number, topic: string): void {
    const id = ++this.#lastId
    this.counters.published++
    this.#clientOf(index)
      .then((client) => client.publish(topic, id))
      .then(
        () => this.#fabric.note(`n${index}`, `published ${id} on ${topic}`),
        (error) => this.#failed(`publish ${id} ${topic}`, index, error),
      )
  }

  /** Reports a fault for each call that has been unanswered for too long. */
  check(): void {
    for (const [id, { fun, index, isGone, sinceMs }] of this.#open) {
      if (isGone?.()) {
        this.#open.delete(id)
        continue
      }
      if (this.#fabric.nowMs - sinceMs <= CALL_OPEN_MAX_MS) continue
      this.#fabric.fault(
        'call_unanswered',
        `n${index}`,
        `call ${id} of ${fun} has no answer after ${CALL_OPEN_MAX_MS / 1000} s`,
      )
      this.#open.delete(id)
    }
  }

  /**
   * Verifies that everything works once the faults are over. Each node calls a few others, and a
   * message published at any node must reach all nodes exactly once. This method advances time.
   */
  async proveHealthy(random: Random): Promise<void> {
    await this.#proveCalls(random)
    await this.#provePublications()
  }

  #clientOf(index: number): Promise<SimClient> {
    let client = this.#clients.get(index)
    if (client === undefined) {
      client = this.#fabric.opening(index)
      this.#clients.set(index, client)
      // If the node was not running, forget the client so that the next request tries again.
      client.catch(() => this.#clients.delete(index))
    }
    return client
  }

  #ran(id: number, name: string): void {
    const before = this.#executions.get(id)
    if (before !== undefined)
      this.#fabric.fault('executed_twice', name, `runs call ${id}, which already ran on ${before}`)
    this.#executions.set(id, name)
  }

  #answered(id: number, index: number, fun: string, value: unknown): void {
    this.counters.values++
    this.#open.delete(id)
    this.#fabric.note(`n${index}`, `call ${id} ${fun} -> ${JSON.stringify(value)}`)
    const expected = fun.startsWith('own.')
      ? `${fun.slice('own.'.length)} ${id}`
      : new RegExp(`^n\\d+ ${id}$`)
    const right =
      fun !== 'nowhere' &&
      typeof value === 'string' &&
      (typeof expected === 'string' ? value === expected : expected.test(value))
    if (!right)
      this.#fabric.fault(
        'wrong_answer',
        `n${index}`,
        `call ${id} of ${fun} got ${JSON.stringify(value)}`,
      )
  }

  #failed(what: string, index: number, error: unknown): void {
    this.counters.errors++
    const { code, message, name } = error as { code?: unknown; message?: string; name?: string }
    this.#fabric.note(
      `n${index}`,
      `${what} -> ${name} ${String(code)} ${message?.split('\n', 1)[0]}`,
    )
    if (code === undefined)
      this.#fabric.fault('untyped_error', `n${index}`, `${what} failed with ${name}: ${message}`)
  }

  #startCall(
    index: number,
    fun: string,
    send: (id: number) => Promise<unknown>,
    isGone?: () => boolean,
  ): void {
    const id = ++this.#lastId
    this.#open.set(id, { index, fun, sinceMs: this.#fabric.nowMs, isGone })
    send(id).then(
      (value) => this.#answered(id, index, fun, value),
      (error) => {
        this.#open.delete(id)
        this.#failed(`call ${id} ${fun}`, index, error)
      },
    )
  }

  #watchSubscription(
    name: string,
    pattern: string,
  ): (message: { readonly topic: string; readonly payload: unknown }) => void {
    const seen = new Set<unknown>()
    return ({ payload, topic }) => {
      this.counters.delivered++
      this.#fabric.note(name, `got ${String(payload)} on ${topic}`)
      if (!matchesTopicGlob(pattern, topic))
        this.#fabric.fault(
          'delivered_unasked',
          name,
          `got a message on ${topic}, subscribed to ${pattern}`,
        )
      if (seen.has(payload))
        this.#fabric.fault('delivered_twice', name, `got message ${String(payload)} again`)
      seen.add(payload)
    }
  }

  async #proveCalls(random: Random): Promise<void> {
    const { live } = this.#fabric
    const clients = await this.#fabric.settle(
      Promise.all(live.map((index) => this.#fabric.opening(index))),
    )
    const calls = live.flatMap((index, at) =>
      random
        .sample(live, 3)
        .map((target) => this.#proveCall(index, clients[at] as SimClient, `own.n${target}`)),
    )
    await this.#fabric.settle(Promise.all(calls))
    await this.#fabric.settle(Promise.all(clients.map((client) => client.close())))
  }

  async #proveCall(index: number, client: SimClient, fun: string): Promise<void> {
    const id = ++this.#lastId
    try {
      this.#answered(id, index, fun, await client.call(fun, id))
    } catch (error) {
      this.#fabric.fault(
        'call_failed',
        `n${index}`,
        `call of ${fun} failed without any fault: ${(error as Error).message} ${JSON.stringify((error as { details?: unknown }).details ?? '')}`,
      )
    }
  }

  async #provePublications(): Promise<void> {
    const { live } = this.#fabric
    const got = new Map<number, string[]>()
    const members: SimClient[] = []
    for (const index of live) {
      const client = await this.#fabric.client(index)
      const received: string[] = []
      got.set(index, received)
      // Publish before subscribing, to check that nodes that have cached this topic's receivers
      // notice the later subscriptions.
      await this.#fabric.settle(client.publish('proof.of', `early word of n${index}`))
      await this.#fabric.settle(
        client.subscribe('proof.#', ({ payload }) => {
          if (String(payload).startsWith('from ')) received.push(String(payload))
        }),
      )
      members.push(client)
    }
    await this.#fabric.until(() => this.#fabric.converged(), 30_000, 250)
    const expected: string[] = []
    for (const [at, client] of members.entries()) {
      const text = `from n${live[at]}`
      expected.push(text)
      await this.#fabric.settle(client.publish('proof.of', text))
    }
    await this.#fabric.advance(5_000)
    for (const [index, received] of got) {
      const missing = expected.filter((text) => !received.includes(text))
      if (missing.length > 0)
        this.#fabric.fault(
          'message_lost',
          `n${index}`,
          `its subscriber did not get messages ${missing.join(', ')}`,
        )
      if (received.length > expected.length - missing.length)
        this.#fabric.fault(
          'delivered_twice',
          `n${index}`,
          `its subscriber got ${received.length} messages, of ${expected.length} sent`,
        )
    }
    for (const client of members) await this.#fabric.settle(client.close())
  }
}

/**
 * When a node makes a call itself, a remote function's failure is returned as a value. This turns
 * that value into the error that a client would get.
 */
function thrown(value: unknown): unknown {
  const { command, error } = (typeof value === 'object' && value !== null ? value : {}) as {
    command?: unknown
    error?: unknown
  }
  if (typeof error !== 'string' || typeof command !== 'string') return value
  throw Object.assign(new Error(error), { code: 'remote_failure' })
}
