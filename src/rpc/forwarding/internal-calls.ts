/**
 * Calls that a node makes for itself, on behalf of no client, and functions that are for such
 * calls.
 */
import type { Clock, Random } from '../../base/index.ts'
import { type Call, type Caller, unfollowed } from '../call.ts'
import type { FunctionOptions } from '../functions/function.ts'
import { knownIdentity } from './remote-caller.ts'

/** The node as a caller. */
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

/** What {@link CallNode} takes as the call that makes another one. */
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

const ofNodes = new WeakSet<Authorize>()

/**
 * Lets nodes call a function, and nobody else.
 * @param isNode whether a connection is that of another node
 */
export function forNodes(isNode: (connectionId: string) => boolean): Authorize {
  // A client of another node has that node's connection too, but a name of its own.
  const authorize: Authorize = ({ caller }) =>
    caller.isAdmin || (isNode(caller.connectionId) && knownIdentity(caller) === null)
  ofNodes.add(authorize)
  return authorize
}

/** Whether {@link forNodes} decides who calls a function. */
export function isForNodes({ authorize }: { readonly authorize: Authorize | undefined }): boolean {
  return authorize !== undefined && ofNodes.has(authorize)
}
