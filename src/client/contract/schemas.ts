/** What a contract declares. */
import type { StandardSchema } from '../../base/index.ts'

export interface ContractSchemas {
  /**
   * A schema for each parameter, in order. `returns` gives the type and the documentation of the
   * result.
   */
  readonly functions?: ByName<{
    readonly params: readonly StandardSchema[]
    readonly returns?: StandardSchema | undefined
  }>
  /**
   * The payload of each topic. A topic that is no key itself has the first key whose `*` and `#`
   * match it.
   */
  readonly topics?: ByName<StandardSchema>
  /** The payload of each queue. `result` gives the type of what its handler returns. */
  readonly queues?: ByName<
    | StandardSchema
    | { readonly payload: StandardSchema; readonly result?: StandardSchema | undefined }
  >
}

type ByName<T> = Readonly<Record<string, T>> | undefined
