/**
 * Represents calls to stores as plain values, so that they can be queued, sent to another thread
 * and grouped into one transaction.
 */

import type { Outcome, Promised } from '../../core/storage/storage.ts'
import type { PromisedQueues, Stores } from './queue-storage.ts'
import type { Added } from './queue-store.ts'

export type Call = readonly [store: keyof Stores, method: string, ...args: readonly unknown[]]

const METHODS = {
  keys: ['get', 'put', 'remove', 'list', 'page'],
  jobs: [
    'readJobs',
    'openJobs',
    'dueJobs',
    'countSuspended',
    'missedWakeUps',
    'scanJobs',
    'flaggedJobs',
    'jobParts',
    'jobPartSizes',
    'pruneJobs',
    'countSetAside',
    'listFailures',
    'groupSuspended',
    'openParts',
  ],
  logs: ['bounds', 'write', 'read', 'trim'],
  queues: [
    'queues',
    'latestMs',
    'define',
    'drop',
    'add',
    'take',
    'takeInterrupted',
    'missing',
    'park',
    'takeParked',
    'bodies',
    'tagged',
    'countDelayed',
    'change',
    'removeSentBefore',
    'letters',
    'indexLetters',
    'findLetters',
    'letterBodies',
    'missingLetters',
    'revive',
    'fingerprints',
    'removeFingerprints',
  ],
} as const satisfies { readonly [S in keyof Stores]: readonly (keyof Stores[S])[] }

/** Creates synchronous stores that forward every method call to `call`. */
export function calledStores(call: (call: Call) => unknown): Stores {
  return storesOver(call) as unknown as Stores
}

export type AskedStores = { readonly [S in keyof Stores]: Promised<Stores[S]> } & {
  readonly queues: PromisedQueues
}

/**
 * Creates asynchronous stores that forward every method call to `ask`.
 * @param askAll Sends several calls at once, each of which succeeds or fails independently. By
 *   default, each call goes through `ask`.
 */
export function askedStores(
  ask: (call: Call) => Promise<unknown>,
  askAll: (calls: readonly Call[]) => Promise<readonly Outcome<unknown>[]> = (calls) =>
    Promise.all(calls.map((call) => outcomeOf(ask(call)))),
): AskedStores {
  const stores = storesOver(ask) as unknown as AskedStores
  const addAll: PromisedQueues['addAll'] = (queue, messages) =>
    askAll(messages.map((message) => ['queues', 'add', queue, message])) as Promise<
      readonly Outcome<Added>[]
    >
  return { ...stores, queues: { ...stores.queues, addAll } }
}

function outcomeOf(answer: Promise<unknown>): Promise<Outcome<unknown>> {
  return answer.then(
    (value) => ({ value }),
    (error: unknown) => ({ error }),
  )
}

function storesOver(call: (call: Call) => unknown): object {
  const stores = Object.entries(METHODS).map(([store, methods]) => [
    store,
    Object.fromEntries(
      methods.map((method) => [
        method,
        (...args: unknown[]) => call([store as keyof Stores, method, ...args]),
      ]),
    ),
  ])
  return Object.fromEntries(stores)
}

/** Runs a call against the given stores and returns its result. */
export function answerOf(stores: Stores, [store, method, ...args]: Call): unknown {
  return (stores[store] as unknown as Record<string, (...args: readonly unknown[]) => unknown>)[
    method
  ]?.(...args)
}
