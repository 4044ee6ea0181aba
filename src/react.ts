/**
 * React hooks for a browser client: the connection's state, subscriptions, presence and jobs. They
 * connect only in effects, so they are safe in Strict Mode and in server rendering.
 *
 * @example
 * export const { MpregProvider, useJob, useSubscription } = createHooks<Shop>()
 */
export * from './integrations/react/index.ts'
