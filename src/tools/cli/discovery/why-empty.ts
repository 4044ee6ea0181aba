/** Explains why a query found nothing by repeating it with fewer filters. */

import { RpcError } from '../../../client.ts'
import { type JsonObject, memberAt } from '../../../core/base/index.ts'
import { listAt, textAt } from '../output/json-value.ts'

/**
 * Returns a hint about which filter made a query come back empty.
 * @param request A `catalog_query` request that found nothing.
 * @param query Runs another `catalog_query`.
 * @returns The hint, or undefined if the wider search finds nothing either.
 */
export async function whyEmpty(
  request: JsonObject,
  query: (request: JsonObject) => Promise<unknown>,
): Promise<string | undefined> {
  /**
   * Repeats the query with some fields changed and returns its first entry. A refused query counts
   * as empty.
   */
  async function first(changed: JsonObject): Promise<unknown> {
    try {
      return listAt(
        await query({ ...request, page_token: undefined, limit: 1, ...changed }),
        'items',
      )[0]
    } catch (error) {
      if (error instanceof RpcError) return undefined
      throw error
    }
  }

  const { entry_type: type, function_name: name, namespace, page_token: page, scope } = request
  if (page !== undefined) return undefined
  if (scope === 'region' || scope === 'global') {
    const narrower = await first({ scope: undefined })
    if (narrower !== undefined) {
      const reach = textAt(narrower, 'scope') ?? 'less'
      return `No ${type} are announced for '${scope}'. Without --scope there are some; the first is announced for '${reach}'.`
    }
  }
  if (
    type !== 'functions' ||
    typeof namespace !== 'string' ||
    (name !== undefined && name !== namespace)
  )
    return undefined
  const called = await first({ namespace: undefined, function_name: namespace })
  if (called === undefined) return undefined
  const shown = memberAt(called, 'identity', 'name')
  return `'${shown}' is a function, not a namespace: --function-name ${shown} finds it.`
}
