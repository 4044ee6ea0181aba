/** An application with triggers that leaves batches open and runs failed for another release. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import type { EventRunContext, Node, ServerMethods } from '../../src/index.ts'

export type EventNode = Node & ServerMethods

interface Data {
  readonly key: string
  readonly n: number
}

/** Completes the work that was left open, and checks its effects. */
type Finish = () => Promise<void>

const HOUR_MS = 3_600_000
const TRAFFIC = 'traffic'
const CALLS_PER_DEPLOY = 8

export class OpenEvents {
  readonly #nodes: readonly EventNode[]
  /** What each step has handled, by its idempotency key. */
  readonly #effects = new Map<string, { workflow: string; all: readonly Data[] }>()
  /** The keys whose first event fails its run. */
  readonly #broken = new Set<string>()
  readonly #traffic: number[] = []
  #calls = 0

  /** @param nodes The caller replaces the members of this list. */
  constructor(nodes: readonly EventNode[]) {
    this.#nodes = nodes
  }

  async defineOn(node: EventNode): Promise<void> {
    const keyed = (event: string) => ({ event, key: 'key' })
    const triggers = {
      counted: { ...keyed('counted'), batch: { max: 8, maxMs: HOUR_MS } },
      plain: TRAFFIC,
      keyed: { ...keyed(TRAFFIC), batch: { max: 7, maxMs: 2_000 } },
      keyless: { event: TRAFFIC, batch: { max: 7, maxMs: 2_000 } },
      debounced: { ...keyed(TRAFFIC), debounce: { quietMs: 1_000, maxMs: 3_000 } },
    }
    const conversations = {
      listener: { on: keyed(TRAFFIC), receives: TRAFFIC },
      chat: { on: keyed('said'), receives: 'said' },
      order: { on: keyed('placed'), receives: 'noted', cancelOn: 'paid' },
    }
    for (const [name, on] of Object.entries(triggers)) {
      const work = (run: EventRunContext, input: Data | Data[]) =>
        this.#handle(run, name, [input].flat())
      await node.workflow(name, work, { on }).ready
    }
    for (const [name, options] of Object.entries(conversations)) {
      const work = async (run: EventRunContext) => {
        if (name === 'order') await run.waitFor('begin')
        for (let count = 0; ; count++) {
          const data = await run.waitFor(options.receives, { step: `wait-${count}` })
          await this.#handle(run, name, [data as Data])
        }
      }
      await node.workflow(name, work, { ...options, onError() {} }).ready
    }
  }

  /** Sends events to all nodes, including the one that stops, and repeats the refused ones. */
  async sendDuring(deploying: Promise<void>): Promise<void> {
    const send = async () => {
      for (let call = 0; call < CALLS_PER_DEPLOY; call++) {
        const numbers = [0, 1, 2].map((at) => this.#traffic.length + at)
        await expect.poll(() => this.#send(TRAFFIC, TRAFFIC, numbers)).toHaveLength(3)
        this.#traffic.push(...numbers)
        await sleep(2 ** call)
      }
    }
    await Promise.all([deploying, send()])
  }

  async expectAllTraffic(): Promise<void> {
    const sorted = (workflow: string) => this.#handled(workflow, TRAFFIC).sort((a, b) => a - b)
    await expect.poll(() => sorted('debounced').at(-1)).toBe(this.#traffic.length - 1)
    // Release 0.7.0 can leave a run asleep when it stops, so this is checked on this release.
    await this.#expect('listener', TRAFFIC, this.#traffic)
    for (const message of ['plain', 'keyed', 'keyless'])
      await expect.poll(() => sorted(message), { message }).toEqual(this.#traffic)
  }

  /** @param options.keepsEvents Whether all nodes keep the events of failed runs at present. */
  leaveOpen(name: string, { keepsEvents }: { readonly keepsEvents: boolean }): Promise<Finish[]> {
    return Promise.all([
      this.#openBatch(`batch-${name}`),
      this.#failedOrder(`order-${name}`, keepsEvents ? [3, 4] : []),
      ...(keepsEvents ? [this.#paidOrder(`paid-${name}`), this.#failedChat(`chat-${name}`)] : []),
    ])
  }

  /** Only its last event can end this batch. */
  async #openBatch(key: string): Promise<Finish> {
    await this.#deliver('counted', key, [1, 2, 3, 4, 5])
    return async () => {
      // The first of these is a repeat.
      await this.#deliver('counted', key, [5, 6, 7, 8])
      await this.#expect('counted', key, [1, 2, 3, 4, 5, 6, 7, 8])
    }
  }

  async #failedOrder(key: string, whileFailed: readonly number[]): Promise<Finish> {
    await this.#failOrder(key)
    await this.#deliver('noted', key, whileFailed)
    return async () => {
      await this.#retry(key)
      await this.#deliver('noted', key, [9])
      await this.#expect('order', key, [1, 2, ...whileFailed, 9])
    }
  }

  async #paidOrder(key: string): Promise<Finish> {
    await this.#failOrder(key)
    await this.#deliver('paid', key, [1])
    return async () => {
      await this.#retry(key)
      await expect.poll(() => this.#runs(key)).toMatchObject([{ state: 'cancelled' }])
    }
  }

  /** The second message starts a run that takes the id of the failed one. */
  async #failedChat(key: string): Promise<Finish> {
    this.#broken.add(key)
    await this.#deliver('said', key, [1])
    await expect.poll(() => this.#runs(key)).toMatchObject([{ state: 'failed' }])
    await this.#deliver('said', key, [2])
    await this.#expect('chat', key, [2])
    return async () => {
      await this.#retry(key)
      await this.#expect('chat', key, [2, 1])
      // The manual advises this. Release 0.7.0 would give later messages to both open runs.
      const kept = (await this.#runs(key)).find(({ id }) => id !== key)
      const handle = this.#node().workflows.get('chat', `${kept?.id}`)
      await handle.cancel('it has caught up')
      await expect(handle.result()).rejects.toThrow('caught up')
      await this.#deliver('said', key, [3])
      await this.#expect('chat', key, [2, 1, 3])
    }
  }

  /** The run fails on its first note, and has not used the second. */
  async #failOrder(key: string): Promise<void> {
    this.#broken.add(key)
    await this.#deliver('placed', key, [0])
    await this.#deliver('noted', key, [1, 2])
    for (const { id } of await this.#runs(key))
      await this.#node().workflows.get('order', id).signal('begin', null)
    await expect.poll(() => this.#runs(key)).toMatchObject([{ state: 'failed' }])
  }

  async #retry(key: string): Promise<void> {
    this.#broken.delete(key)
    for (const { id, state, workflow } of await this.#runs(key))
      if (state === 'failed') await this.#node().workflows.get(workflow, id).retry()
  }

  async #runs(key: string) {
    return (await this.#node().workflows.list({ tags: { key } })).runs
  }

  #send(name: string, key: string, numbers: readonly number[]) {
    const events = numbers.map((n) => ({
      name,
      id: `${key}.${n}`,
      data: { key, n },
      tags: { key },
    }))
    return this.#node().events.sendMany(events)
  }

  async #deliver(name: string, key: string, numbers: readonly number[]): Promise<void> {
    await Promise.all((await this.#send(name, key, numbers)).map((sent) => sent.effects()))
  }

  /** The replicas take turns. */
  #node(): EventNode {
    return this.#nodes[this.#calls++ % this.#nodes.length] as EventNode
  }

  #handle(run: EventRunContext, workflow: string, all: readonly Data[]): Promise<void> {
    const work = ({ idempotencyKey }: { readonly idempotencyKey: string }) => {
      if (all.some(({ key, n }) => n === 1 && this.#broken.has(key)))
        throw new Error('the provider is down')
      this.#effects.set(idempotencyKey, { workflow, all })
    }
    return run.step(`handle-${all[0]?.n}`, work, { retries: 0 })
  }

  #handled(workflow: string, key: string): number[] {
    return [...this.#effects.values()]
      .flatMap((one) => (one.workflow === workflow ? one.all : []))
      .flatMap((one) => (one.key === key ? one.n : []))
  }

  async #expect(workflow: string, key: string, numbers: readonly number[]): Promise<void> {
    await expect.poll(() => this.#handled(workflow, key), { message: key }).toEqual(numbers)
  }
}
