/** Creates the provider and the hooks on the full client. */
import { type Api, type Client, type Contract, connectWith } from '../../client.ts'
import type { WhereNamed } from '../../core/client/contract/api-types.ts'
import { createCommonHooks } from './common-hooks.ts'
import type { Hooks, PresenceOptions } from './hooks-api.ts'
import { createServerHooks, isNextServer } from './server-hooks.ts'
import { usePresence } from './use-presence.ts'

/** The hooks take their types from the contract, which also validates the events. */
export function createHooks<C extends Contract>(options: { readonly contract: C }): Hooks<C>
/** The hooks take their types from an {@link Api}: `createHooks<Shop>()`. */
export function createHooks<A extends Api = never>(
  ...none: WhereNamed<NoInfer<A>, []>
): Hooks<NoInfer<A>>
/** The hooks accept any name, and their payloads have the type `unknown`. */
export function createHooks(): Hooks<unknown>
export function createHooks({ contract }: { readonly contract?: Contract } = {}): unknown {
  if (isNextServer()) return createServerHooks()
  const { useProvided, ...hooks } = createCommonHooks<Client>(connectWith, contract)
  return {
    ...hooks,
    usePresence: (topic: string | null | undefined, options?: PresenceOptions<unknown>) =>
      usePresence(useProvided(), topic, options),
  }
}
