/** The types of the hook that lists runs. */
import type { ListedRun, RunQuery } from '../../client.ts'
import type { WorkflowName } from '../../core/client/contract/api-types.ts'

/** A run is listed if it matches all filters that are given. */
export interface RunsOptions extends Pick<RunQuery, 'open' | 'state' | 'tags'> {
  /** How many of the newest runs to list, from 1 to 200. Default 50. */
  readonly limit?: number | undefined
}

/** A run in a live list. `useWorkflow(workflow, id)` follows its progress and result. */
export type RunRow<Workflow = string> = Omit<ListedRun<Workflow>, 'tags'>

export interface RunsView<Workflow = string> {
  /** The most recently started run comes first. It is undefined until the first list arrives. */
  readonly runs: readonly RunRow<Workflow>[] | undefined
  /** Why the list was refused, or is out of date. */
  readonly error: Error | undefined
}

/** Keeps a list of a workflow's runs up to date. It does nothing while the name is null. */
export type UseRuns<A> = <W extends WorkflowName<A>>(
  workflow: W | null | undefined,
  options?: RunsOptions,
) => RunsView<W>
