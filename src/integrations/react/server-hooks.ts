/**
 * The hooks for a Next.js server. With `serverExternalPackages`, this package loads the React from
 * node_modules, while Next.js renders with a copy of its own, so calling any hook of React would
 * fail. A server runs no effects, so these hooks only have to return their initial views.
 */
import type { Hooks } from './hooks-api.ts'
import { CONNECTING } from './use-client.ts'

/** Next.js defines this global in each of its server runtimes. */
export function isNextServer(): boolean {
  return !('document' in globalThis) && 'AsyncLocalStorage' in globalThis
}

export function createServerHooks(): Record<keyof Hooks<unknown>, unknown> {
  const job = { status: undefined, error: undefined }
  return {
    MpregProvider: ({ children }: { readonly children?: unknown }) => children,
    useConnection: () => CONNECTING,
    useSubscription: () => ({
      messages: [],
      latest: undefined,
      isSubscribed: false,
      error: undefined,
    }),
    usePresence: () => ({ members: [], error: undefined }),
    useJob: () => job,
    useWorkflow: () => job,
    useOutput: () => ({ chunks: [], state: undefined, reason: undefined, error: undefined }),
  }
}
