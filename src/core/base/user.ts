/** One of the application's own users, as the `authenticate` hook identified them. */
export interface User {
  readonly id: string
  /** The JSON value that the hook returned as `data`, such as a role or an organisation. */
  readonly data?: unknown
}

/**
 * The `identity` and `credential` that all users share. It is not null, so that a rule for the
 * node's own application never admits a user.
 */
export const USER_IDENTITY = '(user)'
