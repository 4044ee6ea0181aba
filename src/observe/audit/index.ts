/**
 * The audit log of what operators have done. Start reading at audit.ts.
 */

export type { Attempt, Audit } from './audit.ts'
export { recorded } from './recorded.ts'
export { changedSince, withTakenBack } from './taken-back.ts'
