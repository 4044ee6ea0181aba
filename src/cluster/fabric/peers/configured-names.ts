/**
 * Matches configured peer URLs to node ids that are spelled differently. For example,
 * `WS://localhost:7400/` is recognised as the node `ws://127.0.0.1:7400` before it is dialed. This
 * keeps a node from dialing itself, a node that said goodbye, or a node that is already linked.
 */
import { comparableNodeUrl } from '../../../core/base/index.ts'

export function createConfiguredNames(
  urls: readonly string[],
  addAlias: (alias: string, nodeId: string) => void,
) {
  /** The URLs whose node is not known yet, keyed by their normalised form. */
  const waiting = new Map<string, string[]>()
  for (const url of urls) {
    const form = comparableNodeUrl(url)
    const same = waiting.get(form)
    if (same === undefined) waiting.set(form, [url])
    else same.push(url)
  }
  return {
    /** Registers the configured URLs that refer to a newly discovered node as its aliases. */
    heardOf(nodeId: string): void {
      if (waiting.size === 0) return
      const form = comparableNodeUrl(nodeId)
      for (const url of waiting.get(form) ?? []) if (url !== nodeId) addAlias(url, nodeId)
      waiting.delete(form)
    },
  }
}
