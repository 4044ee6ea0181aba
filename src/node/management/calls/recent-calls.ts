/**
 * The latest calls that came in here and were refused, failed or took long: the others are only
 * counted.
 */
import { BoundedQueue, type Clock, copiedText } from '../../../base/index.ts'
import type { Caller } from '../../../rpc/index.ts'
import {
  type CallOutcomeKind,
  type CallRow,
  errorLine,
  messageWithCause,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
  type RpcRequest,
} from '../../../wire/index.ts'
import { callerName } from './caller-name.ts'

export type CallNotes = ReturnType<typeof createCallNotes>

type CallNote = Omit<CallRow, 'node_id'>

export type RanCall = Pick<CallRow, 'at' | 'duration_ms' | 'function'>

/** A call that takes longer is slow, unless its function waits for something to come. */
export const SLOW_MS = 1_000
const CALLS_MAX = 1_000
const LONG_MAX = 100
const TEXT_MAX = 300

/** Not run at all: nobody has the function, or nobody may or can take the call now. */
const REFUSALS: ReadonlySet<unknown> = new Set([
  RPC_CODES.commandNotFound,
  RPC_CODES.forbidden,
  RPC_CODES.rateLimited,
  RPC_CODES.overloaded,
])

export function createCallNotes(clock: Pick<Clock, 'wall'>) {
  const calls = new BoundedQueue<CallNote>(CALLS_MAX)

  const long = new BoundedQueue<RanCall>(LONG_MAX)

  return {
    /**
     * Returns the note.
     * @param error undefined: it took long
     */
    note({ cmds, u }: RpcRequest, caller: Caller, durationMs: number, error: unknown): CallNote {
      const call = {
        id: copiedText(u, TEXT_MAX),
        trace_id: null,
        at: clock.wall() - durationMs / 1000,
        function: copiedText(cmds[0]?.fun ?? '', TEXT_MAX),
        caller: callerName(caller),
        outcome: outcomeOf(error),
        duration_ms: Math.round(durationMs * 10) / 10,
        reason:
          error === undefined
            ? `took ${(durationMs / 1000).toFixed(1)} s`
            : copiedText(reasonOf(error), TEXT_MAX),
      }
      calls.push(call)
      return call
    },
    /**
     * A command of another node took long here. That node notes the call; this one has to know what
     * ran while it stood still.
     */
    noteLong(fun: string, durationMs: number) {
      const at = clock.wall() - durationMs / 1000
      long.push({ function: copiedText(fun, TEXT_MAX), at, duration_ms: durationMs })
    },
    /** All that took long here, or failed, the latest first. */
    ran: (): readonly RanCall[] => [...calls, ...long].sort((a, b) => b.at - a.at),
    /** The latest first, as far as this node knows where they ran. */
    latest: () => [...calls].reverse(),
    find: (id: string) => [...calls].find((call) => call.id === id),
    /** Who was refused each function, the latest first. */
    refusedCallers(): ReadonlyMap<string, ReadonlySet<string>> {
      const refused = [...calls].reverse().filter(({ outcome }) => outcome === 'refused')
      const byFunction = Map.groupBy(refused, (call) => call.function)
      return new Map(
        [...byFunction].map(([fun, all]) => [fun, new Set(all.map(({ caller }) => caller))]),
      )
    },
  }
}

function outcomeOf(error: unknown): CallOutcomeKind {
  if (error === undefined) return 'slow'
  if (typeof error !== 'object' || error === null) return 'failed'
  const { code, rpcCode = code } = error as Partial<RpcErrorObject & RpcError>
  return REFUSALS.has(rpcCode) ? 'refused' : 'failed'
}

/** With its cause, which is what the caller reads too. */
function reasonOf(error: unknown): string {
  const object = error instanceof RpcError ? error.toObject() : error
  if (!isErrorObject(object)) return errorLine(error)
  const { summary } = (object.explanation ?? {}) as { readonly summary?: unknown }
  return typeof summary === 'string' ? summary : messageWithCause(object)
}

function isErrorObject(error: unknown): error is RpcErrorObject {
  return (
    typeof error === 'object' &&
    error !== null &&
    typeof (error as Partial<RpcErrorObject>).code === 'number'
  )
}
