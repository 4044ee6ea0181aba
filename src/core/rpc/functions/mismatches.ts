/**
 * Explains why a function does not match a command, with one reason for each requirement that it
 * fails.
 */
import { parseVersion, satisfies } from '../../base/index.ts'
import type { ExplainedReason } from '../../telemetry/index.ts'
import type { Candidate } from './not-found.ts'
import type { Selector } from './selector.ts'

/** The properties of a local or remote function that a command can require. */
type FunctionSample = Pick<Candidate, 'function_id' | 'version' | 'cluster_id' | 'resources'>

/**
 * Returns the reasons why a function does not match a selector. The list is empty if it matches.
 */
export function mismatches(
  { cluster_id, function_id, resources, version }: FunctionSample,
  selector: Selector,
): ExplainedReason[] {
  const reasons: ExplainedReason[] = []
  if (selector.targetCluster !== null && cluster_id !== selector.targetCluster) {
    reasons.push({
      code: 'cluster',
      text: `is in cluster '${cluster_id}', the command asks for '${selector.targetCluster}'`,
    })
  }
  if (selector.functionId !== null && function_id !== selector.functionId) {
    reasons.push({
      code: 'function_id',
      text: `has function_id '${function_id}', the command asks for '${selector.functionId}'`,
    })
  }
  if (selector.constraint !== null && !satisfies(parseVersion(version), selector.constraint)) {
    reasons.push({
      code: 'version',
      text: `version ${version} does not satisfy '${selector.constraintText}'`,
    })
  }
  if (selector.resources.length > 0) {
    const missing = selector.resources.filter((resource) => !resources.includes(resource))
    if (missing.length > 0) {
      reasons.push({
        code: 'resource',
        text: `does not offer the resource ${missing.map((resource) => `'${resource}'`).join(', ')}`,
      })
    }
  }
  return reasons
}
