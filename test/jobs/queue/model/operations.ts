/**
 * Generates queue options and sequences of operations.
 *
 * Time passes in whole hours, and every duration ends well within an hour. The real seconds that a
 * sequence takes in PostgreSQL therefore never change an answer.
 */
import * as fc from 'fast-check'
import type { QueueConfig } from '../../../../src/jobs/wire/index.ts'
import type { Send } from './reference-queue.ts'

const HOUR = 3_600
/**
 * The steps, in seconds, in which an hour passes. Lifetimes end in the first step, timeouts and
 * delays in the second, and the back-off after a timeout in the third.
 */
export const STEPS = [0.3 * HOUR, 0.3 * HOUR, 0.4 * HOUR]
const BACKOFF = 0.1 * HOUR

export const sometimes = <T>(value: fc.Arbitrary<T>, weight = 1) =>
  fc.oneof({ arbitrary: fc.constant(undefined), weight: 3 }, { arbitrary: value, weight })
const rarely = fc.constantFrom(false, false, false, false, false, false, false, true)
const duration = fc.constantFrom(0.5 * HOUR, 1.5 * HOUR)

export const defined = <T extends object>(record: T) =>
  Object.fromEntries(Object.entries(record).filter(([, value]) => value !== undefined))

const options: fc.Arbitrary<Partial<QueueConfig>> = fc
  .record({
    queue_type: sometimes(fc.constantFrom('fifo', 'priority', 'priority'), 2),
    max_size: sometimes(fc.constantFrom(1, 2, 4, 10, 100), 3),
    max_in_flight: sometimes(fc.constantFrom(1, 3, 100)),
    max_retries: sometimes(fc.nat(2), 3),
    default_visibility_timeout_seconds: sometimes(duration),
    message_ttl_seconds: sometimes(fc.constantFrom(null, 0.25 * HOUR, 1.25 * HOUR, 2.25 * HOUR)),
    enable_dead_letter_queue: sometimes(fc.boolean()),
    dead_letter_max_receives: sometimes(fc.constantFrom(null, 1, 3)),
    dead_letters_max: sometimes(fc.constantFrom(1, 2, 100)),
    enable_deduplication: sometimes(fc.boolean(), 2),
    retry_backoff_seconds: sometimes(fc.constantFrom(0, BACKOFF)),
    fair_share: sometimes(fc.boolean(), 2),
    max_size_per_key: sometimes(fc.constantFrom(null, 1, 3)),
    max_in_flight_per_key: sometimes(fc.constantFrom(null, 1, 2)),
  })
  .map(defined)

/** The options that every sequence starts with, unless it chooses others. */
export const BASE_OPTIONS: Partial<QueueConfig> = {
  default_visibility_timeout_seconds: 0.5 * HOUR,
  enable_deduplication: false,
  deduplication_window_seconds: 1.5 * HOUR,
  retry_backoff_max_seconds: BACKOFF,
}

/** An order key and a replace key each belong to one customer. */
const send: fc.Arbitrary<Send> = fc
  .record({
    content: fc.nat(9),
    id: sometimes(fc.constantFrom('a', 'b', 'c')),
    isFireAndForget: rarely,
    priority: sometimes(fc.integer({ min: -1, max: 2 }), 2),
    delay_seconds: sometimes(duration),
    max_retries: fc.oneof(fc.constant(undefined), sometimes(fc.nat(1))),
    fair_key: sometimes(fc.constantFrom('ada', 'bob', 'eve')),
    key: sometimes(fc.constantFrom('order_key', 'replace_key'), 3),
  })
  .map(({ content, id, isFireAndForget, key, ...rest }) => ({
    content,
    id,
    isFireAndForget,
    options: defined({ ...rest, ...(key && { [key]: `${key} of ${rest.fair_key ?? 'nobody'}` }) }),
  }))

/** Chooses one of the latest deliveries, which may have ended since. */
const delivery = fc.nat(3)

export const weighted = <const Kind extends string, T extends object>(
  weight: number,
  kind: Kind,
  fields: { [K in keyof T]: fc.Arbitrary<T[K]> },
) => ({
  weight,
  arbitrary: fc.record<T>(fields).map((values) => ({ kind, ...values })),
})

const operation = fc.oneof(
  weighted(8, 'send', { sends: fc.array(send, { minLength: 1, maxLength: 1 }) }),
  weighted(5, 'send', { sends: fc.array(send, { minLength: 2, maxLength: 8 }) }),
  weighted(2, 'send all', { contents: fc.array(fc.nat(9), { minLength: 1, maxLength: 12 }) }),
  weighted(12, 'receive', { max: fc.integer({ min: 1, max: 4 }) }),
  weighted(8, 'receive while sending', {
    max: fc.integer({ min: 1, max: 6 }),
    sends: fc.array(send, { minLength: 1, maxLength: 5 }),
  }),
  weighted(4, 'acknowledge', { delivery }),
  weighted(7, 'reject', {
    delivery,
    isFinal: fc.constantFrom(false, false, true),
    delaySeconds: sometimes(duration),
  }),
  weighted(1, 'release', { delivery }),
  weighted(2, 'extend', { delivery, seconds: fc.constantFrom(0.5 * HOUR, 2.5 * HOUR) }),
  weighted(4, 'wait an hour', {}),
  weighted(2, 'pause', { isPaused: fc.constantFrom(false, false, true) }),
  weighted(1, 'purge', {}),
  weighted(3, 'redrive', { letter: sometimes(fc.nat(2), 3) }),
  weighted(3, 'reconfigure', { options }),
  weighted(2, 'restart', {}),
  weighted(2, 'inspect', {}),
)

export type Operation = typeof operation extends fc.Arbitrary<infer T> ? T : never

export const sequences = fc.record({
  options,
  operations: fc.array(operation, { minLength: 1, maxLength: 60, size: 'max' }),
})

/** These queues are mostly empty, and have no option that rules out delivery on insert. */
export const idleSequences = sequences.map(({ operations, options }) => ({
  options: withoutLookUps(options),
  operations: operations.map((one): Operation => {
    if (one.kind === 'reconfigure') return { ...one, options: withoutLookUps(one.options) }
    if (one.kind !== 'send' && one.kind !== 'receive while sending') return one
    const sends = one.sends.map((send) => {
      const { delay_seconds: _, order_key: __, ...others } = send.options
      return send.content === 0 ? send : { ...send, options: others }
    })
    return { max: 6, ...one, kind: 'receive while sending', sends }
  }),
}))

function withoutLookUps(given: Partial<QueueConfig>): Partial<QueueConfig> {
  const ruledOut = /^(enable_deduplication|max_size|max_size_per_key)$/
  return Object.fromEntries(Object.entries(given).filter(([name]) => !ruledOut.test(name)))
}

export type Sequence = typeof sequences extends fc.Arbitrary<infer T> ? T : never
