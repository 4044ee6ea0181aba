/** The result of a load, both as used in this process and as sent between nodes. */
import { type Clock, describeThrown } from '../../../core/base/index.ts'
import { encodeJson, parseJson, RpcError, type RpcErrorObject } from '../../../core/wire/index.ts'
import { cacheOperation } from '../../wire/index.ts'
import type { Copy } from '../copies/copy.ts'
import { CacheLoadError } from '../errors.ts'
import { copyOfOperation, putOperation } from '../fabric/operations.ts'

export type Outcome =
  | {
      readonly copy: Copy
      /**
       * Whether the copy is stored in the cache. If false, it is only for the waiting callers,
       * because the entry was changed or removed during the load, or the value does not fit.
       */
      readonly isKept: boolean
    }
  | { readonly error: unknown }

/** The reply of a key's coordinator to a node that needs the value. */
export type LeaseAnswer =
  /** The requester should load the value and report the outcome with this lease id. */
  | { readonly lease: string }
  | { readonly outcome: Outcome }
  /** There is no result yet, so the requester should ask again. */
  | { readonly again: true }

export function outcomeText(outcome: Outcome, clock: Clock): string {
  if ('copy' in outcome) {
    // The copy is encoded as the `put` operation that would write it.
    const copy = cacheOperation.write(putOperation(outcome.copy, outcome.copy.writer, clock))
    return encodeJson({ copy, kept: outcome.isKept })
  }
  const { error } = outcome
  const { message, name } = describeThrown(error)
  if (!(error instanceof RpcError)) return encodeJson({ error: { name, message } })
  try {
    return encodeJson({ error: { name, message, rpc: error.toObject() } })
  } catch {
    return encodeJson({ error: { name, message } })
  }
}

export function answerText(answer: LeaseAnswer, clock: Clock): string {
  return 'outcome' in answer ? outcomeText(answer.outcome, clock) : encodeJson(answer)
}

/**
 * Parses a coordinator's reply. Returns undefined if it is malformed.
 * @param by The node that sent the reply.
 */
export function readAnswer(text: string, by: string, clock: Clock): LeaseAnswer | undefined {
  const given = objectIn(text)
  if (given === undefined) return undefined
  if (typeof given.lease === 'string') return { lease: given.lease }
  if (given.again === true) return { again: true }
  const outcome = readOutcome(text, by, clock)
  return outcome && { outcome }
}

/** Parses the outcome of a load. Returns undefined if it is malformed. */
export function readOutcome(text: string, by: string, clock: Clock): Outcome | undefined {
  const given = objectIn(text)
  if (typeof given?.copy === 'string') {
    const copy = readCopy(given.copy, clock)
    return copy && { copy, isKept: given.kept === true }
  }
  if (typeof given?.error !== 'object' || given.error === null) return undefined
  const { message, name, rpc } = given.error as {
    readonly name?: unknown
    readonly message?: unknown
    readonly rpc?: RpcErrorObject
  }
  if (typeof name !== 'string' || typeof message !== 'string') return undefined
  const isRpc = typeof rpc?.code === 'number' && typeof rpc.message === 'string'
  return { error: isRpc ? new RpcError(rpc, message) : new CacheLoadError(name, message, by) }
}

function objectIn(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null
      ? (value as Readonly<Record<string, unknown>>)
      : undefined
  } catch {
    return undefined
  }
}

function readCopy(text: string, clock: Clock): Copy | undefined {
  try {
    const reading = { text, now: clock.wall(), dropped: [] }
    return copyOfOperation(cacheOperation.read(parseJson(text), reading, 0), clock)
  } catch {
    return undefined
  }
}
