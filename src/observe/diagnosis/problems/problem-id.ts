/**
 * Problem ids, such as `peer_vanished-1k3f9zq-t2v5x1`, consist of the code, a hash of the subject,
 * and the second in which the problem began.
 *
 * Nodes see the same problem begin at slightly different times. A node that is given another node's
 * id therefore looks for a problem with the same code and subject that existed at that time.
 */
import { type Finding, findingKey } from '../../../core/telemetry/index.ts'

type Identity = Pick<Finding, 'code' | 'place' | 'subject'>

/**
 * Returns the id of a problem, which is its finding's id followed by its start time.
 * @param since The start time, in Unix seconds.
 */
export function problemId(finding: Identity, since: number): string {
  return `${findingId(finding)}-${Math.floor(since).toString(36)}`
}

/** Returns the prefix that the ids of all problems with this code and subject share. */
export function findingId(finding: Identity): string {
  return `${finding.code}-${hash(findingKey(finding)).toString(36)}`
}

/** Parses a problem id. Returns undefined if it is malformed. */
export function readProblemId(
  id: string,
): { readonly idPrefix: string; readonly since: number } | undefined {
  const [, idPrefix, since] = /^(\w+-[0-9a-z]+)-([0-9a-z]{1,9})$/.exec(id) ?? []
  return idPrefix === undefined || since === undefined
    ? undefined
    : { idPrefix, since: Number.parseInt(since, 36) }
}

/** FNV-1a, 32 bits. */
function hash(text: string): number {
  let sum = 0x811c9dc5
  for (let i = 0; i < text.length; i++) sum = Math.imul(sum ^ text.charCodeAt(i), 0x01000193)
  return sum >>> 0
}
