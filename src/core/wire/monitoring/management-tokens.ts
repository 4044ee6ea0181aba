/** The signed tokens of users and applications, as `GET /mgmt/v1/tokens` lists them. */
import { MANAGEMENT_ROLES } from './management.ts'
import { nullable, oneOf, type ReadOnly, record, text, time } from './monitoring-fields.ts'

export const tokenRow = record({
  /** The id to use when revoking the token. It is not a secret and grants no access. */
  token_id: text,
  /** The name of the user or application, or an empty string if no node knows it. */
  name: text,
  /** The token's role, or null if no node knows it. */
  role: nullable(oneOf(MANAGEMENT_ROLES)),
  created_at: nullable(time),
  /** Who created the token, or null if it was not created on any of the nodes that answered. */
  created_by: nullable(text),
  expires_at: time,
  /** When the token was last used on any node that answered, or null if it never was. */
  used_at: nullable(time),
  revoked_at: nullable(time),
  revoked_by: nullable(text),
})
export type TokenRow = ReadOnly<typeof tokenRow>
