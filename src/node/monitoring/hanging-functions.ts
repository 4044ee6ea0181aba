/**
 * Functions of this node whose calls do not end, as the doctor hears of them. Those of the node
 * itself wait for others.
 */
import type { RegisteredFunction } from '../../rpc/index.ts'
import type { HangingFacts } from '../../telemetry/index.ts'
import type { NodeHost } from '../wiring/node-host.ts'

/** Requests that are looked at, the oldest first: of a function that hangs, some are among them. */
const REQUESTS_MAX = 10_000

/** Undefined: nothing is measured. */
export function hangingAmong(
  functions: readonly RegisteredFunction[],
  { declarations, executor, meters }: Pick<NodeHost, 'declarations' | 'executor' | 'meters'>,
): readonly HangingFacts[] | undefined {
  const { isBuiltin } = declarations.builtins
  return meters?.hangs.look(
    functions.filter(({ name }) => !isBuiltin(name)),
    executor.openCalls(REQUESTS_MAX),
    (name) => meters.callers.p95Of(name),
  )
}
