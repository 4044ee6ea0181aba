/** Creates the provider and the hooks on the lite client, which has no workflow engine. */
import type { Api, Contract } from '../../client.ts'
import type { WhereNamed } from '../../core/client/contract/api-types.ts'
import { openLiteJobClient } from '../../node/client/lite-job-client.ts'
import { createCommonHooks } from './common-hooks.ts'
import type { LiteHooks } from './hooks-api.ts'
import { createServerHooks, isNextServer } from './server-hooks.ts'

/**
 * Like `createHooks`, for a much smaller bundle. There is no `usePresence`, and the client only
 * calls, subscribes and follows jobs and runs.
 */
export function createLiteHooks<C extends Contract>(options: { readonly contract: C }): LiteHooks<C>
/** The hooks take their types from an {@link Api}: `createLiteHooks<Shop>()`. */
export function createLiteHooks<A extends Api = never>(
  ...none: WhereNamed<NoInfer<A>, []>
): LiteHooks<NoInfer<A>>
/** The hooks accept any name, and their payloads have the type `unknown`. */
export function createLiteHooks(): LiteHooks<unknown>
export function createLiteHooks({ contract }: { readonly contract?: Contract } = {}): unknown {
  if (isNextServer()) return createServerHooks()
  const { useProvided: _, ...hooks } = createCommonHooks(openLiteJobClient, contract)
  return hooks
}
