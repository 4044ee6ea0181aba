/**
 * The users of an application: their logins, grants and revocations. Start reading at
 * node-users.ts. What each of their connections may do is checked in src/node/host/sessions/users.
 */

export { admitsUsers, checkOwnPortUsers, USER_OPTIONS, userOptionsProblem } from './check-users.ts'
export { isOwnJob } from './hidden-jobs.ts'
export { type AdmittedLogin, type HookAnswers, Logins } from './logins.ts'
export type { NodeUsers, UserConnection } from './node-users.ts'
export { isOwnPage, mayUseCookies } from './presented-login.ts'
export { loginOf, UserAccess } from './user-access.ts'
export type { UserErrors, UserRequest } from './user-errors.ts'
export { endsLogin, type KeptOrder } from './user-orders.ts'
export {
  type FollowedJob,
  type JwtOptions,
  type JwtUser,
  type Login,
  LoginRefusedError,
  LoginUnavailableError,
  type RevokeOptions,
  type UserGrant,
  type UserLimits,
  type UserOptions,
  type UserOrderOptions,
  type UserRightsGrant,
  type Users,
} from './users-api.ts'
