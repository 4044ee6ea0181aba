/** The hooks for React. Start reading at hooks-api.ts, then create-hooks.ts. */
export { createHooks } from './create-hooks.ts'
export type {
  Connection,
  Hooks,
  JobView,
  OutputView,
  PresenceOptions,
  PresenceView,
  ProviderProps,
  SubscriptionOptions,
  SubscriptionView,
} from './hooks-api.ts'
