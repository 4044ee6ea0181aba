/**
 * The load of queues: a producer that has so many messages on their way to the queue, and a
 * consumer that handles as many at the same time. Shared by all contenders; what differs is how a
 * message is sent and taken, which each role supplies in the style of its library.
 */
import { setTimeout as sleep } from 'node:timers/promises'

export interface SendInput {
  readonly seconds: number
  /** Messages whose acceptance the producer waits for at the same time. */
  readonly inFlight: number
  /** Of a message, as JSON. */
  readonly bytes: number
  /** Default: as fast as it goes. */
  readonly perSecond?: number
  /** Each message has a `messageId` of its own. Only our producer sends it. */
  readonly withIds?: boolean
}

export interface ConsumeInput {
  /** Messages handled at the same time. */
  readonly inFlight: number
}

export interface Producer {
  readonly [operation: string]: (input: never) => unknown
  /** How many messages were accepted. */
  readonly send: (input: SendInput) => Promise<number>
}

export interface Consumers {
  readonly [operation: string]: (input: never) => unknown
  readonly begin: (input: ConsumeInput) => Promise<void>
  /** Resolves when so many messages have been handled and acknowledged since the beginning. */
  readonly finish: (input: { readonly count: number }) => Promise<void>
}

/** How much of its acknowledgements a library reports. */
export interface Handling {
  /** Messages that were handled since the consumer was made. */
  readonly handled: number
  /** Handled or being handled, and not acknowledged yet. */
  readonly open: number
}

/** Each number in flight has a queue of its own, and consumers that stay. */
export function queueFor(inFlight: number): string {
  return `bench-${inFlight}`
}

/** Settings of every node of ours. */
export const NODE_SETTINGS = {
  host: '127.0.0.1',
  port: 0,
  enableDefaultQueue: true,
  monitoringEnabled: false,
  logLevel: 'ERROR',
} as const

export const IN_FLIGHT = [1, 64] as const

export function messageOf(bytes: number): { readonly text: string } {
  return { text: 'x'.repeat(bytes - '{"text":""}'.length) }
}

export function producer(
  send: (queue: string, message: { readonly text: string }, id?: string) => Promise<unknown>,
): Producer {
  let lastId = 0
  return {
    async send({ bytes, inFlight, perSecond = Number.POSITIVE_INFINITY, seconds, withIds }) {
      const message = messageOf(bytes)
      const queue = queueFor(inFlight)
      const startedMs = performance.now()
      const endMs = startedMs + seconds * 1000
      let begun = 0
      async function lane(): Promise<void> {
        for (let nowMs = startedMs; nowMs < endMs; nowMs = performance.now()) {
          if (begun >= ((nowMs - startedMs) / 1000) * perSecond) {
            await sleep(1)
            continue
          }
          begun++
          await send(queue, message, withIds ? `id-${++lastId}` : undefined)
        }
      }
      await Promise.all(Array.from({ length: inFlight }, lane))
      return begun
    },
  }
}

export function consumers(
  consume: (queue: string, inFlight: number) => Handling | Promise<Handling>,
): Consumers {
  const known = new Map<number, Handling>()
  let current: Handling = { handled: 0, open: 0 }
  let before = 0
  return {
    async begin({ inFlight }) {
      current = known.get(inFlight) ?? (await consume(queueFor(inFlight), inFlight))
      known.set(inFlight, current)
      before = current.handled
    },
    async finish({ count }) {
      while (current.handled - before < count || current.open > 0) await sleep(1)
    },
  }
}
