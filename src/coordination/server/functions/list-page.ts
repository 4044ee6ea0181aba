/** Lists one page of the shared settings. */
import type { KeyValue } from '../key-values/key-value-table.ts'
import type { Ask } from '../requests/leader-client.ts'
import type { ListPage } from '../requests/requests.ts'

/**
 * @param after The last key of the previous page, or an empty string for the first page.
 * @param isShown Filters out the values that the caller may not see. The `next` cursor never
 *   reveals a hidden key either.
 */
export async function listPage(
  ask: Ask,
  { after, prefix }: { readonly after: string; readonly prefix: string },
  timeoutMs: () => number,
  isShown: (value: KeyValue) => boolean = () => true,
): Promise<ListPage> {
  let from = after
  for (;;) {
    const { next, revision, values } = await ask({ ask: 'list', prefix, after: from }, timeoutMs())
    const shown = values.filter(isShown)
    if (next === null) return { values: shown, revision, next }
    const last = shown.at(-1)
    if (last !== undefined) return { values: shown, revision, next: last.key }
    from = next
  }
}
