/**
 * Which functions publish their whole specification to other nodes; the summary is always
 * published.
 */
import { canonicalJson, namespaceMatches } from '../../wire/index.ts'
import type { RpcSpec } from './spec.ts'

interface SharePolicy {
  /** `full` publishes specifications; anything else publishes summaries only. */
  readonly mode: string
  /**
   * Namespaces or names whose specifications are published, each with everything below it; empty:
   * all.
   */
  readonly namespaces: readonly string[]
  /** Largest specification that is published, bytes of its canonical text; null: no limit. */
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
