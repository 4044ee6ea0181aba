/** Creates `useRuns`. It is apart from the other hooks, so that only its users bundle it. */
import { useMemo } from 'react'
import { createLiteEnv, silentLog } from '../../core/base/index.ts'
import { InvalidOptionError } from '../../core/wire/browser.ts'
import { followRuns, type ListingClient } from './follow-runs.ts'
import type { Connection, Hooks, LiteHooks } from './hooks-api.ts'
import type { RunsOptions, RunsView, UseRuns } from './runs-api.ts'
import { isNextServer } from './server-hooks.ts'
import { useLive, type Views } from './use-live.ts'

const RUNS: Views<RunsView> = { initial: { runs: undefined, error: undefined } }

/**
 * Returns the hook for a live list of runs, which has the provider and the types of `hooks`.
 * @example
 * const hooks = createLiteHooks({ contract })
 * export const useRuns = createRunsHook(hooks)
 */
export function createRunsHook<A>(hooks: Hooks<A> | LiteHooks<A>): UseRuns<A>
export function createRunsHook(hooks: { useConnection(): unknown }): unknown {
  if (typeof hooks?.useConnection !== 'function')
    throw new InvalidOptionError('createRunsHook needs what createHooks or createLiteHooks returns')
  if (isNextServer()) return () => RUNS.initial
  const env = () => createLiteEnv({ log: silentLog })
  return function useRuns(workflow: string | null | undefined, options?: RunsOptions): RunsView {
    const connection = hooks.useConnection() as Connection<ListingClient>
    const { client } = connection
    // Another login has another client, and must not see the rows of the previous one.
    const target = useMemo(() => ({ client, env }), [client])
    const key =
      workflow === null || workflow === undefined ? undefined : queryText(workflow, options)
    return useLive({ connection, target }, key, RUNS, (feed) =>
      followRuns(feed, env(), JSON.parse(key as string)),
    )
  }
}

/** JSON would drop a tag that is undefined, and so widen the list. The node refuses a null. */
function queryText(workflow: string, options: RunsOptions | undefined): string {
  return JSON.stringify({ ...options, workflow }, function (this: unknown, _name, value: unknown) {
    return this === options?.tags ? (value ?? null) : value
  })
}
