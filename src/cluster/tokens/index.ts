/**
 * Signed tokens for programs and operators, with their keys and revocations. Start reading at
 * node-tokens.ts.
 */

export { keyFormOf } from './key-forms.ts'
export type { NodeTokens } from './node-tokens.ts'
export {
  endWithdrawn,
  endWithTokens,
  isStaticToken,
  signedTokenReader,
} from './token-connections.ts'
export { TokenKeys } from './token-keys.ts'
export { TokenRenewals } from './token-renewals.ts'
export { mergedTokenRows, ownTokenRows } from './token-rows.ts'
