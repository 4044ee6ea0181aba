/**
 * authorization: who may see what of the fabric. The namespace policy decides, viewers say on whose
 * behalf somebody asks, and the access gate counts questions and records denials. Hiding is no
 * lock: whoever knows the name of a function or queue can use it. Start at visibility.ts, then
 * policy.ts.
 */
export { Access, type AccessOptions } from './access.ts'
export { createAuditTrail } from './audit.ts'
export {
  exportDenial,
  governedNames,
  literalPrefix,
  namesOfFunction,
  summaryOfEntry,
  viewerDenial,
} from './entry-names.ts'
export {
  type Decision,
  type DecisionReason,
  NamespacePolicy,
  type PolicySettings,
} from './policy.ts'
export { readRules } from './rules.ts'
export { TokenRights } from './token-rights.ts'
export type { TenantOptions, Viewer } from './viewer.ts'
/** @internal */
export { Viewers } from './viewer.ts'
export { Visibility } from './visibility.ts'
