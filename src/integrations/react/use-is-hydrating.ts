import { useSyncExternalStore } from 'react'

const subscribeToNothing = () => (): void => {}

/**
 * Returns true on a server, and in the render that must match the server's HTML. A component inside
 * `<Suspense>` or `<Activity>` may be hydrated after its provider has connected.
 */
export function useIsHydrating(): boolean {
  return useSyncExternalStore(
    subscribeToNothing,
    () => false,
    () => true,
  )
}
