/**
 * Represents calls to stores as plain values, so that they can be queued, sent to another thread
 * and grouped into one transaction.
 */

import type { Outcome, Promised } from '../../core/storage/storage.ts'
import type { BlockingStores, PromisedQueues, Stores } from './queue-storage.ts'
import type { Added, NewMessage } from './queue-store.ts'

export type Call = readonly [store: keyof Stores, method: string, ...args: readonly unknown[]]

/** The method of a call that consists of several calls, which succeed or fail as one. */
const TOGETHER = 'together'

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
    'addLetter',
    'revive',
    'fingerprints',
    'removeFingerprints',
  ],
} as const satisfies { readonly [S in keyof Stores]: readonly (keyof Stores[S])[] }

/** Creates synchronous stores that forward every method call to `call`. */
export function calledStores(call: (call: Call) => unknown): BlockingStores {
  return {
    ...(storesOver(call) as Stores),
    together(write) {
      const calls: Call[] = []
      write(storesOver((one) => calls.push(one)) as Stores)
      call(joined(calls))
    },
  }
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
  /** Set while `together` runs. */
  let gathered: { calls: Call[]; answers: PromiseWithResolvers<unknown[]> } | undefined
  function askOrGather(call: Call): Promise<unknown> {
    if (gathered === undefined) return ask(call)
    const at = gathered.calls.push(call) - 1
    return gathered.answers.promise.then((values) => values[at])
  }
  function addAll(queue: string, messages: readonly NewMessage[]) {
    const calls = messages.map((message): Call => ['queues', 'add', queue, message])
    const outcomes = gathered
      ? Promise.all(calls.map((call) => outcomeOf(askOrGather(call))))
      : askAll(calls)
    return outcomes as Promise<readonly Outcome<Added>[]>
  }
  function together<T>(start: () => T): T {
    if (gathered !== undefined) return start()
    const [calls, answers] = [[] as Call[], Promise.withResolvers<unknown[]>()]
    gathered = { calls, answers }
    try {
      return start()
    } finally {
      gathered = undefined
      if (calls.length > 0) answers.resolve(ask(joined(calls)) as Promise<unknown[]>)
    }
  }
  const stores = storesOver(askOrGather) as unknown as AskedStores
  return { ...stores, queues: { ...stores.queues, addAll, together } }
}

function joined(calls: readonly Call[]): Call {
  return ['queues', TOGETHER, calls]
}

/** Returns the calls that a call consists of, which is usually only itself. */
export function callsIn(call: Call): readonly Call[] {
  return call[1] === TOGETHER ? (call[2] as readonly Call[]) : [call]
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
export function answerOf(stores: Stores, call: Call): unknown {
  const [store, method, ...args] = call
  if (method === TOGETHER) return callsIn(call).map((one) => answerOf(stores, one))
  return (stores[store] as unknown as Record<string, (...args: readonly unknown[]) => unknown>)[
    method
  ]?.(...args)
}
