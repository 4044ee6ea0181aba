/** Reads from an error what its request was missing, so that no rule has to read the message. */
import { FailedElsewhere } from '../../core/rpc/index.ts'
import type { FailureSource } from '../../core/telemetry/index.ts'
import { thrownClassOf } from '../../core/wire/index.ts'

interface TypedFailure {
  readonly name?: unknown
  readonly errorCode?: unknown
  readonly cause?: unknown
  /** The errors of forwarded calls and of queues name the nodes that they could not reach. */
  readonly unreachedNodes?: unknown
}

const CAUSES_MAX = 4

/** An application may wrap an error of the fabric, so the causes of the error count too. */
export function failureSourceOf(error: unknown): FailureSource | undefined {
  let failure = error as TypedFailure | null | undefined
  try {
    for (let depth = 0; failure != null && depth < CAUSES_MAX; depth++) {
      // The storage of another node is reported by that node.
      if (isOfStorage(failure))
        return failure instanceof FailedElsewhere ? undefined : { is_storage: true }
      if (Array.isArray(failure.unreachedNodes))
        return { nodes: failure.unreachedNodes.slice(0, 2).map(String) }
      failure = failure.cause as TypedFailure | undefined
    }
  } catch {
    // The application threw a value whose getters throw.
  }
  return undefined
}

function isOfStorage(failure: TypedFailure): boolean {
  const name = thrownClassOf(failure) ?? failure.name
  return name === 'StorageError' || failure.errorCode === 'storage_failed'
}
