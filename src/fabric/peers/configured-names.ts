/**
 * Configured peers under other spellings than their node ids: `WS://localhost:7400/` is the node
 * `ws://127.0.0.1:7400`, known before it is dialled. So a node does not dial itself, one that said
 * goodbye, or one that is linked already.
 */
import { comparableNodeUrl } from '../../base/index.ts'

export function createConfiguredNames(
  urls: readonly string[],
  addAlias: (alias: string, nodeId: string) => void,
) {
  /** URLs whose node is not known yet, by their normal form. */
  const waiting = new Map<string, string[]>()
  for (const url of urls) {
    const form = comparableNodeUrl(url)
    const same = waiting.get(form)
    if (same === undefined) waiting.set(form, [url])
    else same.push(url)
  }
  return {
    /** A node was found: configured URLs that name it become its aliases. */
    heardOf(nodeId: string): void {
      if (waiting.size === 0) return
      const form = comparableNodeUrl(nodeId)
      for (const url of waiting.get(form) ?? []) if (url !== nodeId) addAlias(url, nodeId)
      waiting.delete(form)
    },
  }
}
