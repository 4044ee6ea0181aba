/** The schemas that a contract declares. */
import type { StandardSchema } from '../../base/index.ts'

export interface ContractSchemas {
  /**
   * Whether Date, Map, Set, bigint, bytes, `undefined` and NaN arrive as they were sent, in the
   * functions, topics, queues and workflows that this contract declares. Senders and receivers must
   * all use the contract. Default false, which sends plain JSON.
   */
  readonly richValues?: boolean | undefined
  /**
   * The schemas of each function. `params` has one schema for each parameter, in order. `returns`
   * checks the result, and provides its type and its documentation.
   */
  readonly functions?: ByName<{
    readonly params: readonly StandardSchema[]
    readonly returns?: StandardSchema | undefined
    /** The schema of each part of a stream, if the parts are neither results nor items of one. */
    readonly yields?: StandardSchema | undefined
  }>
  /**
   * The payload schema of each topic. A topic that is not itself a key uses the first key whose `*`
   * and `#` wildcards match it.
   */
  readonly topics?: ByName<StandardSchema>
  /**
   * The payload schema of each queue. `result` provides the type that the queue's handler returns.
   * `output` is the schema of one chunk that a job writes, and `progress` that of a progress
   * report.
   */
  readonly queues?: ByName<
    | StandardSchema
    | {
        readonly payload: StandardSchema
        readonly result?: StandardSchema | undefined
        readonly output?: StandardSchema | undefined
        readonly progress?: StandardSchema | undefined
      }
  >
  /** The schema of the data of each event that workflows can ask for. */
  readonly events?: ByName<StandardSchema>
  /** The schemas of each workflow. `result` provides the type that its function returns. */
  readonly workflows?: ByName<{
    readonly input: StandardSchema
    readonly result?: StandardSchema | undefined
    /** The schema of one chunk that its steps write. */
    readonly output?: StandardSchema | undefined
    /** The schema of one progress report. */
    readonly progress?: StandardSchema | undefined
    readonly signals?: ByName<StandardSchema>
    /** The requests that its runs answer. `result` provides the type of the answer. */
    readonly requests?: ByName<RequestSchemas>
    /** The schemas of checkpoints, by the names of their steps. */
    readonly checkpoints?: ByName<StandardSchema>
  }>
}

export interface RequestSchemas {
  readonly input: StandardSchema
  readonly result?: StandardSchema | undefined
}

type ByName<T> = Readonly<Record<string, T>> | undefined
