/**
 * Generates sequences of operations on jobs. Time passes in whole periods, and every duration ends
 * shortly before the end of a period, so the moment within a period never changes an answer.
 */
import * as fc from 'fast-check'
import { DEPENDENCY_FAILURE_POLICIES } from '../../../../src/jobs/wire/index.ts'
import { sometimes, weighted } from './operations.ts'

export const PERIOD_SECONDS = 600

const duration = fc.constantFrom(0.9 * PERIOD_SECONDS, 1.9 * PERIOD_SECONDS)
/** Chooses a job by the order of submission. A number beyond the last job starts from the first. */
const job = fc.nat(7)
/** Chooses one of the latest deliveries, which may have ended since. */
const delivery = fc.constantFrom(0, 0, 0, 0, 1, 1, 2, 3)
/** How far a worker lags behind the steps or the signals of its job. */
const behind = fc.constantFrom(0, 0, 0, 1, 2)

const key = fc.constantFrom('k', 'k1', 'l', 'm')

/** A request about the job of a delivery. Its worker makes the first four. */
const request = fc.oneof(
  weighted(2, 'complete', {}),
  weighted(6, 'fail', { isFinal: fc.boolean(), hasError: fc.boolean() }),
  weighted(8, 'append', { behind, content: fc.nat(1) }),
  weighted(6, 'suspend', { behind, seconds: fc.option(fc.oneof(duration, fc.constant(-1))) }),
  weighted(3, 'signal', { key }),
  weighted(2, 'cancel', {}),
)

export type JobRequest = typeof request extends fc.Arbitrary<infer T> ? T : never

const operation = fc.oneof(
  weighted(10, 'submit', {
    id: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'),
    after: fc.oneof(fc.array(job, { maxLength: 0 }), fc.array(job, { maxLength: 3 })),
    policy: fc.constantFrom(...DEPENDENCY_FAILURE_POLICIES),
    orderKey: sometimes(fc.constant('key'), 2),
    delaySeconds: sometimes(duration),
  }),
  weighted(14, 'receive', {
    consumer: fc.constantFrom('ada', 'ada', 'bob'),
    max: fc.integer({ min: 1, max: 3 }),
  }),
  weighted(20, 'one after another', {
    delivery,
    requests: fc.array(request, { minLength: 1, maxLength: 4 }),
  }),
  weighted(8, 'at once', { delivery, first: request, second: request }),
  weighted(6, 'signal', { job, key }),
  weighted(4, 'cancel', { job }),
  weighted(10, 'write output', { delivery }),
  weighted(4, 'read output', { job }),
  weighted(6, 'retry', { job }),
  weighted(1, 'purge', {}),
  weighted(2, 'redrive', {}),
  weighted(3, 'wait', {}),
  weighted(3, 'restart', {}),
)

export type JobOperation = typeof operation extends fc.Arbitrary<infer T> ? T : never

export const jobSequences = fc.record({
  rules: fc.record({
    maxRetries: fc.nat(2),
    timeoutSeconds: duration,
    ttlSeconds: fc.oneof(fc.constant(null), duration),
  }),
  operations: fc.array(operation, { minLength: 1, maxLength: 60, size: 'max' }),
})

export type JobSequence = typeof jobSequences extends fc.Arbitrary<infer T> ? T : never

const rules = { maxRetries: 0, timeoutSeconds: PERIOD_SECONDS, ttlSeconds: null }
const submit = (id: 'a' | 'b', after: number[], policy: 'run' | 'fail' = 'run'): JobOperation => ({
  ...{ kind: 'submit', id, after, policy },
  ...{ orderKey: undefined, delaySeconds: undefined },
})
const work = (...requests: JobRequest[]): JobOperation[] => [
  { kind: 'receive', consumer: 'ada', max: 1 },
  { kind: 'one after another', delivery: 0, requests },
]
const append = (lag: 0 | 1 | 2, content: number): JobRequest => ({
  kind: 'append',
  behind: lag,
  content,
})

/** Sequences that have revealed faults, and that the generator rarely produces. */
export const RARE_SEQUENCES: readonly JobSequence[] = [
  // A repeated request must not let the next one overwrite a step.
  {
    rules,
    operations: [submit('a', []), ...work(append(0, 0), append(0, 0), append(2, 0), append(1, 1))],
  },
  // A job keeps its dependencies when it is suspended, and when it is then cancelled and retried.
  {
    rules,
    operations: [
      submit('a', []),
      submit('b', [0]),
      ...work({ kind: 'complete' }),
      ...work({ kind: 'suspend', behind: 0, seconds: null }, { kind: 'cancel' }),
      { kind: 'retry', job: 1 },
    ],
  },
  // A job does not keep the error of a dependency that has failed again without one.
  {
    rules,
    operations: [
      submit('a', []),
      submit('b', [0], 'fail'),
      ...work({ kind: 'fail', isFinal: false, hasError: true }),
      { kind: 'redrive' },
      ...work({ kind: 'fail', isFinal: false, hasError: false }),
      submit('a', []),
    ],
  },
  // A reader misses a suspension, after which the attempts are counted from 1 again.
  {
    rules,
    operations: [
      submit('a', []),
      { kind: 'receive', consumer: 'ada', max: 1 },
      { kind: 'write output', delivery: 0 },
      { kind: 'read output', job: 0 },
      {
        kind: 'one after another',
        delivery: 0,
        requests: [{ kind: 'suspend', behind: 0, seconds: -1 }],
      },
      { kind: 'receive', consumer: 'ada', max: 1 },
      { kind: 'read output', job: 0 },
    ],
  },
  // The output from before a suspension is discarded, also if the job completes before it is read.
  {
    rules,
    operations: [
      submit('a', []),
      { kind: 'receive', consumer: 'ada', max: 1 },
      { kind: 'write output', delivery: 0 },
      {
        kind: 'one after another',
        delivery: 0,
        requests: [{ kind: 'suspend', behind: 0, seconds: null }],
      },
      { kind: 'signal', job: 0, key: 'k' },
      ...work({ kind: 'complete' }),
    ],
  },
]
