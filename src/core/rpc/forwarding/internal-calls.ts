/**
 * Calls that a node makes for itself instead of for a client, and functions that accept only such
 * calls.
 */
import type { Clock, Random } from '../../base/index.ts'
import { type Call, type Caller, unfollowed } from '../call.ts'
import type { FunctionOptions } from '../functions/function.ts'
import { knownIdentity } from './remote-caller.ts'

/** Returns the `Caller` that represents the node itself. */
export function ownCaller(clusterId: string): Caller {
  return {
    connectionId: '',
    remote: 'in-process',
    viewerCluster: clusterId,
    viewerTenant: null,
    credential: null,
    identity: null,
    isAdmin: true,
  }
}

/**
 * Creates a `Call` that can be passed to {@link CallNode} as the parent when no real call is
 * running.
 */
export function ownCall(
  { clock, random }: { readonly clock: Clock; readonly random: Pick<Random, 'ulid'> },
  caller: Caller,
  fun: string,
  timeoutMs: number,
  signal: AbortSignal = new AbortController().signal,
): Call {
  const deadlineMs = clock.monotonic() + timeoutMs
  const remainingMs = (): number => Math.max(0, deadlineMs - clock.monotonic())
  return {
    requestId: random.ulid(),
    command: fun,
    fun,
    version: '',
    caller,
    deadlineMs,
    remainingMs,
    signal,
    ...unfollowed,
  }
}

type Authorize = NonNullable<FunctionOptions['authorize']>

const nodeOnlyHooks = new WeakSet<Authorize>()

/**
 * Returns an authorisation hook that lets only nodes, and callers with admin rights, call a
 * function.
 * @param isNode Returns whether a connection belongs to another node.
 */
export function forNodes(isNode: (connectionId: string) => boolean): Authorize {
  // A client of another node also arrives over that node's connection, but it has its own name.
  const authorize: Authorize = ({ caller }) =>
    caller.isAdmin || (isNode(caller.connectionId) && knownIdentity(caller) === null)
  nodeOnlyHooks.add(authorize)
  return authorize
}

/** Returns whether a function's authorisation hook was created by {@link forNodes}. */
export function isForNodes({ authorize }: { readonly authorize: Authorize | undefined }): boolean {
  return authorize !== undefined && nodeOnlyHooks.has(authorize)
}
