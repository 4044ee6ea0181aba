/**
 * Decides which functions publish their full specification to other nodes. The summary is always
 * published.
 */
import { canonicalJson, namespaceMatches } from '../../wire/index.ts'
import type { RpcSpec } from './spec.ts'

interface SharePolicy {
  /** With `full`, specifications are published. With any other value, only summaries are. */
  readonly mode: string
  /**
   * The namespaces or names whose specifications are published, each including everything below it.
   * An empty list means all.
   */
  readonly namespaces: readonly string[]
  /**
   * The maximum size of a published specification, in bytes of its canonical text, or null for no
   * limit.
   */
  readonly bytesMax: number | null
}

export function sharesSpec(policy: SharePolicy, spec: RpcSpec): boolean {
  if (policy.mode !== 'full') return false
  const { namespaces, bytesMax } = policy
  const covered = (name: string) => namespaces.some((prefix) => namespaceMatches(prefix, name))
  if (namespaces.length > 0 && !covered(spec.namespace) && !covered(spec.identity.name))
    return false
  return bytesMax === null || canonicalJson(spec).length <= bytesMax
}
