/**
 * The definition of a route under `/mgmt/v1`: its required permission, its input and its handler.
 */
import { RequestRefusal } from '../errors.ts'
import type { MonitorRequest, MonitorRoute } from '../route.ts'
import type { NodeIdentity } from '../views.ts'
import type { Actor, Credentials } from './actor.ts'
import type { Actors } from './actors.ts'
import type { ManagementOrder, ManagementViews } from './views.ts'

/** The data and services that management routes use. */
export interface ManagementContext {
  readonly views: ManagementViews
  readonly actors: Actors
  /** The value of the `mgmt_enabled` setting. */
  readonly changesEnabled: boolean
  identity(): NodeIdentity
  /** Returns the OpenAPI document as JSON text. */
  openapi(): Promise<string>
}

export interface ManagementRoute
  extends Pick<MonitorRoute, 'answer' | 'body' | 'description' | 'path' | 'query'> {
  readonly method: 'GET' | 'POST' | 'DELETE'
  /** The permission that the actor must have, or null if the route is public. */
  readonly permission: string | null
  /** Marks a POST that clients poll, and that has the rate limit of reads. */
  readonly isPolled?: boolean
  /** Whether the local token is accepted (local-token.ts). */
  readonly takesLocalToken?: boolean
  /** Called when an actor without the permission requests the route. */
  denied?(order: Pick<ManagementOrder, 'actor' | 'address' | 'params'>, why: string): void
  /**
   * Handles a request. Returns the response fields other than `request_id` and `observed_at`, or a
   * {@link TextAnswer}.
   * @throws {RequestRefusal} To answer with an error status.
   */
  reply(request: ManagementRequest): object | Promise<object>
}

export interface ManagementRequest
  extends Omit<MonitorRequest, 'accept' | 'by' | 'gone' | 'proxyPrefix'> {
  /** The authenticated caller, or undefined on a public route. */
  readonly actor: Actor | undefined
  readonly credentials: Credentials
  /** The value of the `Idempotency-Key` header. */
  readonly idempotencyKey: string | undefined
  setCookie(cookie: string): void
}

type Asked = Pick<MonitorRequest, 'query'>

/**
 * Returns all non-empty values of a repeatable query parameter. Filters treat the values as
 * alternatives.
 */
export function queryTexts({ query }: Asked, name: string): readonly string[] {
  const given = query[name]
  return (Array.isArray(given) ? given : [given]).filter(
    (one): one is string => typeof one === 'string' && one !== '',
  )
}

/**
 * Like `queryTexts`, but every value must be one of `known`.
 * @throws {RequestRefusal} With status 400 for any other value.
 */
export function queryWords<T extends string>(
  request: Asked,
  name: string,
  known: readonly T[],
): readonly T[] {
  const given = queryTexts(request, name)
  const wrong = given.find((one) => !(known as readonly string[]).includes(one))
  if (wrong !== undefined) {
    throw new RequestRefusal(
      400,
      `${name} cannot be ${JSON.stringify(wrong)}: use one of ${known.join(', ')}`,
      known,
    )
  }
  return given as readonly T[]
}

/**
 * Parses a query parameter as a non-negative number. Returns undefined if it is absent.
 * @throws {RequestRefusal} With status 400 if the value is invalid.
 */
export function queryNumber(request: Asked, name: string): number | undefined {
  const [given] = queryTexts(request, name)
  if (given === undefined) return undefined
  const number = Number(given)
  if (given.trim() !== '' && Number.isFinite(number) && number >= 0) return number
  throw new RequestRefusal(
    400,
    `${name} must be a number of at least 0, not ${JSON.stringify(given)}`,
  )
}
