/**
 * Reports to the doctor the functions on this node whose calls hang. Built-in functions are
 * excluded, because waiting is normal for them.
 */

import type { RegisteredFunction } from '../../../core/rpc/index.ts'
import type { HangingFacts } from '../../../core/telemetry/index.ts'
import type { NodeHost } from '../../host/index.ts'

/**
 * The maximum number of open requests examined, oldest first. If a function hangs, some of its
 * calls will be among them.
 */
const REQUESTS_MAX = 10_000

/** Returns undefined if the node has no monitoring. */
export function hangingAmong(
  functions: readonly RegisteredFunction[],
  { declarations, executor, meters }: Pick<NodeHost, 'declarations' | 'executor' | 'meters'>,
): readonly HangingFacts[] | undefined {
  const { isBuiltin } = declarations.builtins
  return meters?.hangs.look(
    functions.filter(({ name }) => !isBuiltin(name)),
    executor.openCalls(REQUESTS_MAX),
    (name) => meters.functions.p95Of(name),
  )
}
