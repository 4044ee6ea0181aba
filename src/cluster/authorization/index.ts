/**
 * The authorization module decides who may see which parts of the fabric. The namespace policy
 * makes the decisions, a viewer identifies on whose behalf a request is made, and the access gate
 * rate-limits requests and records denials. Hiding an entry does not protect it: any caller that
 * knows the name of a function or queue can use it. Start reading at visibility.ts, then policy.ts.
 */
export { Access, type AccessOptions } from './access.ts'
export { anonymousRule, isAnonymousGranted } from './anonymous-access.ts'
export { createAuditTrail } from './audit.ts'
export { hasTokens, isCredentialRequired } from './credentials.ts'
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
export { type Rights, userRefusal } from './rights.ts'
export { readRules } from './rules.ts'
/** @internal */
export { TokenRights } from './token-rights.ts'
export { type UserGrantLists, UserRights } from './user-rights.ts'
export type { TenantOptions, Viewer } from './viewer.ts'
/** @internal */
export { Viewers } from './viewer.ts'
export { Visibility } from './visibility.ts'
