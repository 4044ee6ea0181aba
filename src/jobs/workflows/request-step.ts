/**
 * The steps of `run.answer`. The first one waits for a request as for any signal, and the second
 * one stores the answer. A request that gets no answer is ended by a note, so that no step follows
 * a failure and stands in the way of a retry. See jobs/wire/run-answers.ts.
 */

import { describeThrown, isThenable } from '../../core/base/index.ts'
import { requestSchemas } from '../../core/client/contract/run-requests.ts'
import { conformReceived, copyValue, SchemaError, workflowQueue } from '../../core/wire/browser.ts'
import { REQUEST_SIGNAL_PREFIX, type RequestSignal, type StepRecord } from '../wire/browser.ts'
import type { History, PlacedSignal } from './history.ts'
import { OpenStep, type StepInit, type StepMove, type StepWait } from './open-step.ts'
import type { RunStore } from './run-store.ts'
import { type WaitInit, WaitStep } from './wait-step.ts'
import type { AnswerOptions } from './workflow-api.ts'

const REASON_CHARACTERS_MAX = 1_000

interface RequestInit extends Omit<WaitInit, 'signals'>, Pick<AnswerOptions, 'refuse'> {
  readonly request: string
}

export class RequestStep extends WaitStep {
  readonly #init: RequestInit

  constructor(init: StepInit, request: RequestInit) {
    super(init, { ...request, signals: REQUEST_SIGNAL_PREFIX + request.request })
    this.#init = request
    this.marks = { request: request.request }
  }

  /** The request that the step has taken. */
  get taken(): PlacedSignal | undefined {
    return this.host.store.history.signal(this.latest?.record.signal ?? -1)
  }

  override get awaited(): StepWait {
    return { kind: 'request', names: [this.#init.request] }
  }

  override resultWith(_: string, input: unknown): unknown {
    return { input }
  }

  protected override async accept(
    signal: PlacedSignal,
  ): Promise<{ readonly value: unknown } | undefined> {
    const { deps, store } = this.host
    try {
      const checked = await this.check(signal).catch((error: unknown) => {
        if (error instanceof SchemaError) return error
        throw error
      })
      const reason = checked instanceof SchemaError ? checked.message : this.#refusal(checked.value)
      if (reason === undefined) return checked as { readonly value: unknown }
      decline(store, signal, 'refused', reason)
    } catch (error) {
      // One bad request must not end a run that others depend on.
      deps.report(error, store.message.messageId)
      decline(store, signal, 'failed', 'the run could not check it; its worker has the error')
    }
    return undefined
  }

  protected override async check(signal: PlacedSignal): Promise<{ readonly value: unknown }> {
    const { client, workflow } = this.host.deps
    const { request } = this.#init
    const decoded = this.decoded(signal)
    const schema = requestSchemas(client.checks, workflow, request)?.input
    return schema
      ? conformReceived(schema, decoded.value, 'payload', `request ${request}`)
      : decoded
  }

  protected override decoded(signal: PlacedSignal): { readonly value: unknown } {
    const { client, workflow } = this.host.deps
    const input = copyValue(requestIn(signal)?.input)
    return {
      value: client.checks ? client.checks.decodeFor(workflowQueue(workflow), input) : input,
    }
  }

  #refusal(input: unknown): string | undefined {
    const reason: unknown = this.#init.refuse?.(input)
    if (typeof reason === 'string') return reason
    if (!reason) return undefined
    if (isThenable(reason)) reason.then(undefined, () => {})
    throw new TypeError(
      `refuse of request '${this.#init.request}' returned ${describeThrown(reason).message}: return a reason or undefined, without a promise`,
    )
  }
}

export class AnswerStep extends OpenStep {
  readonly #request: PlacedSignal | undefined
  readonly #encode: () => unknown

  /** @param encode Returns the answer in its stored form. A replay does not call it. */
  constructor(init: StepInit, request: PlacedSignal | undefined, encode: () => unknown) {
    super(init)
    this.#request = request
    this.#encode = encode
  }

  nextMove(): StepMove {
    const { store } = this.host
    const withdrawal = this.withdrawal(undefined)
    if (withdrawal !== undefined) return withdrawal
    const key = this.#request && openKeyOf(store.history, this.#request)
    const answer = key === undefined ? undefined : ({ key, outcome: 'answered' } as const)
    const result = this.#encode()
    return { to: 'record', change: { state: 'completed', started_at: store.now(), result, answer } }
  }

  resultOf(record: StepRecord): unknown {
    const result = copyValue(record.result)
    const { client, workflow } = this.host.deps
    return client.checks ? client.checks.decodeFor(workflowQueue(workflow), result) : result
  }
}

/** Ends a request without an answer, unless it has an outcome already. */
export function decline(
  store: RunStore,
  request: PlacedSignal,
  outcome: 'failed' | 'refused',
  reason: string,
): void {
  const key = openKeyOf(store.history, request)
  const result = reason.slice(0, REASON_CHARACTERS_MAX)
  if (key === undefined) store.history.useSignal(request.place)
  else store.note('declined', { signal: request.place, result, answer: { key, outcome } })
}

/** The next generation gets the requests that no step has taken. The others would never end. */
export function declineAbandoned(store: RunStore): void {
  const { history } = store
  for (const place of history.spentSignals()) {
    const signal = history.signal(place) as PlacedSignal
    if (signal.name.startsWith(REQUEST_SIGNAL_PREFIX))
      decline(
        store,
        signal,
        'failed',
        'the run has continued as a new one while it was handling it',
      )
  }
}

function openKeyOf(history: History, request: PlacedSignal): string | undefined {
  const key = requestIn(request)?.key
  return typeof key === 'string' && !history.answeredKeys?.has(key) ? key : undefined
}

/** A stored signal may have a request's name from before it was reserved, and so any value. */
function requestIn({ value }: PlacedSignal): Partial<RequestSignal> | undefined {
  return (value ?? undefined) as Partial<RequestSignal> | undefined
}
