/** The hooks for React. Start reading at hooks-api.ts, then common-hooks.ts. */
export { createHooks } from './create-hooks.ts'
export { createLiteHooks } from './create-lite-hooks.ts'
export { createRunsHook } from './create-runs-hook.ts'
export type {
  Connection,
  Hooks,
  JobView,
  LiteHooks,
  OutputView,
  PresenceOptions,
  PresenceView,
  ProviderProps,
  SubscriptionOptions,
  SubscriptionView,
} from './hooks-api.ts'
export type { RunRow, RunsOptions, RunsView, UseRuns } from './runs-api.ts'
