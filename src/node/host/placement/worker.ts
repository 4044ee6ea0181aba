/**
 * Runs inside a worker thread. It imports the module of a registered function and calls one of its
 * exports.
 *
 * Errors are returned as plain data, because copying an error between threads loses its class and
 * its custom properties.
 */
import { describeThrown, isAnswered } from '../../../core/base/index.ts'
import type { RpcErrorObject, StoredError } from '../../../core/wire/index.ts'

export interface WorkerTask {
  /** The module's `file:` URL. */
  readonly module: string
  readonly exported: string
  readonly args: readonly unknown[]
}

export type WorkerOutcome = Outcome & { readonly ranMs: number }

type Outcome = { readonly ok: true; readonly value: unknown } | WorkerFailure

export interface WorkerFailure {
  readonly ok: false
  readonly name: string
  readonly message: string
  readonly stack: string | undefined
  /** The members by which a program decides, and the causes. */
  readonly stored: StoredError
  /** Set if the function threw an RPC error of its own. */
  readonly rpc?: RpcErrorObject
  /** Whether that error answered a call that the function made. */
  readonly isAnswer: boolean
}

export default async function run(task: WorkerTask): Promise<WorkerOutcome> {
  const startedMs = performance.now()
  const outcome = await outcomeOf(task)
  return { ...outcome, ranMs: performance.now() - startedMs }
}

async function outcomeOf(task: WorkerTask): Promise<Outcome> {
  try {
    const exports = (await import(task.module)) as Record<string, unknown>
    const target = exports[task.exported]
    if (typeof target !== 'function')
      throw new TypeError(`${task.module} exports no function '${task.exported}'`)
    const value: unknown = await (target as (...args: readonly unknown[]) => unknown)(...task.args)
    const uncloneable = cloneProblem(value)
    if (uncloneable !== undefined) {
      throw new TypeError(
        `the result of '${task.exported}' of ${task.module} cannot be copied out of its thread: ${uncloneable}`,
      )
    }
    return { ok: true, value }
  } catch (error) {
    return failureOf(error)
  }
}

async function failureOf(error: unknown): Promise<WorkerFailure> {
  // A thread whose functions never throw starts faster without this module.
  const { carriedPause, storedError } = await import('../../../core/wire/browser.ts')
  const rpc = rpcObjectOf(error)
  const { message, name } = describeThrown(error)
  return {
    ok: false,
    name,
    message: rpc?.message ?? message,
    stack: stackOf(error),
    stored: { ...storedError(error), ...carriedPause(error, Date.now()) },
    isAnswer: isAnswered(error),
    ...(rpc && { rpc }),
  }
}

function stackOf(error: unknown): string | undefined {
  try {
    const stack = error instanceof Error ? error.stack : undefined
    return typeof stack === 'string' ? stack : undefined
  } catch {
    return undefined
  }
}

/**
 * Recognizes an RPC error by its shape rather than its class, because the user's module may have
 * loaded another copy of this package.
 */
function rpcObjectOf(error: unknown): RpcErrorObject | undefined {
  if (typeof error !== 'object' || error === null) return undefined
  try {
    const { rpcCode, code, message, details, explanation, isPlain } = error as Record<
      string,
      unknown
    >
    const number = error instanceof Error ? rpcCode : (rpcCode ?? code)
    if (!Number.isInteger(number) || typeof message !== 'string') return undefined
    const object = {
      code: number as number,
      message,
      details: copyable(details ?? null),
      ...((isPlain === true || !(error instanceof Error)) && { isPlain: true as const }),
    }
    return explanation === undefined ? object : { ...object, explanation: copyable(explanation) }
  } catch {
    // A value whose properties cannot be read is not treated as an RPC error.
    return undefined
  }
}

function copyable(value: unknown): unknown {
  const problem = cloneProblem(value)
  return problem === undefined ? value : `left out, cannot be copied out of its thread: ${problem}`
}

/**
 * Returns why a value cannot be copied out of the thread, if it cannot. Simply trying to send it is
 * not an option, because Piscina lets that error terminate the thread.
 */
function cloneProblem(value: unknown): string | undefined {
  if (
    value === null ||
    (typeof value !== 'object' && typeof value !== 'function' && typeof value !== 'symbol')
  )
    return undefined
  try {
    structuredClone(value)
    return undefined
  } catch (error) {
    return describeThrown(error).message
  }
}
