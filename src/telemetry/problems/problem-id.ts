/**
 * Ids of problems: `peer_vanished-1k3f9zq-t2v5x1`, from the code, the subject and the second in
 * which it began.
 *
 * Nodes see the same problem begin at slightly different times. So a node that is asked for an id
 * of another one looks for a problem of the same code and subject that was there at that time.
 */
import { faultKey, type Suspicion } from '../doctor/finding.ts'

type Fault = Pick<Suspicion, 'code' | 'place' | 'subject'>

/**
 * The same for a fault of the same kind and subject, whenever it is there.
 * @param since Unix seconds
 */
export function problemId(fault: Fault, since: number): string {
  return `${faultId(fault)}-${Math.floor(since).toString(36)}`
}

/** What the ids of all problems with this code and subject begin with. */
export function faultId(fault: Fault): string {
  return `${fault.code}-${hash(faultKey(fault)).toString(36)}`
}

/** Undefined for what is no id. */
export function readProblemId(
  id: string,
): { readonly fault: string; readonly since: number } | undefined {
  const [, fault, since] = /^(\w+-[0-9a-z]+)-([0-9a-z]{1,9})$/.exec(id) ?? []
  return fault === undefined || since === undefined
    ? undefined
    : { fault, since: Number.parseInt(since, 36) }
}

/** FNV-1a, 32 bits. */
function hash(text: string): number {
  let sum = 0x811c9dc5
  for (let i = 0; i < text.length; i++) sum = Math.imul(sum ^ text.charCodeAt(i), 0x01000193)
  return sum >>> 0
}
