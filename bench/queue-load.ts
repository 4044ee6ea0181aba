/**
 * The workload for queues: a producer with a fixed number of messages in flight, and a consumer
 * that handles the same number concurrently. All contenders share it. They differ only in how a
 * message is sent and received, which each role supplies in the style of its library.
 */
import { setTimeout as sleep } from 'node:timers/promises'

export interface SendInput {
  readonly seconds: number
  /** The number of sends that the producer awaits concurrently. */
  readonly inFlight: number
  /** The size of one message, encoded as JSON. */
  readonly bytes: number
  /** Limits the send rate. By default, the producer sends as fast as it can. */
  readonly perSecond?: number
  /** Gives each message a unique `messageId`. Only the MPREG producer sends the id. */
  readonly withIds?: boolean
}

export interface ConsumeInput {
  /** The number of messages handled concurrently. */
  readonly inFlight: number
}

export interface Producer {
  readonly [operation: string]: (input: never) => unknown
  /** Runs the load and returns the number of accepted messages. */
  readonly send: (input: SendInput) => Promise<number>
  /** Sends one message, and returns the time at which it began to. See {@link machineUs}. */
  readonly sendOne: (input: Pick<SendInput, 'bytes' | 'inFlight'>) => Promise<number>
}

export interface Consumers {
  readonly [operation: string]: (input: never) => unknown
  readonly begin: (input: ConsumeInput) => Promise<void>
  /** Resolves when `count` messages have been handled and acknowledged since `begin`. */
  readonly finish: (input: { readonly count: number }) => Promise<void>
  /** Returns the progress since `begin`, for messages that several consumers share. */
  readonly progress: (input: undefined) => Handling
  /** Returns the time of the latest call of {@link noteArrival}. */
  readonly arrivedUs: (input: undefined) => number
}

/** The progress of a consumer, as far as its library reports acknowledgements. */
export interface Handling {
  /** The number of messages handled since the consumer was created. */
  readonly handled: number
  /** The number of messages that are handled or being handled, but not yet acknowledged. */
  readonly open: number
}

/** Each `inFlight` value has its own queue, whose consumers keep running between runs. */
export function queueFor(inFlight: number): string {
  return `bench-${inFlight}`
}

/**
 * A producer that never pauses can outrun its consumer, and the peers do not limit their backlog.
 */
export const QUEUE_OPTIONS = { maxSize: 10_000_000 } as const

export const IN_FLIGHT = [1, 64] as const

export function messageOf(bytes: number): { readonly text: string } {
  return { text: 'x'.repeat(bytes - '{"text":""}'.length) }
}

/** Reads the monotonic clock that all processes of the machine share. */
const machineUs = (): number => Number(process.hrtime.bigint() / 1000n)

let arrivedUs = Number.NaN

/** The handlers of the contenders whose latency is measured call this first. */
export function noteArrival(): void {
  arrivedUs = machineUs()
}

export function producer(
  send: (queue: string, message: { readonly text: string }, id?: string) => Promise<unknown>,
): Producer {
  let lastId = 0
  return {
    async send({ bytes, inFlight, perSecond = Number.POSITIVE_INFINITY, seconds, ...more }) {
      const { withIds } = more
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
    async sendOne({ bytes, inFlight }) {
      const startedUs = machineUs()
      await send(queueFor(inFlight), messageOf(bytes))
      return startedUs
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
    progress: () => ({ handled: current.handled - before, open: current.open }),
    arrivedUs: () => arrivedUs,
  }
}
