/** A path below `/mgmt/v1`: who may ask for it, what it takes, and how it is answered. */
import { RequestRefusal } from '../errors.ts'
import type { MonitorRequest, MonitorRoute } from '../route.ts'
import type { NodeIdentity } from '../views.ts'
import type { Actor, Credentials } from './actor.ts'
import type { Actors } from './actors.ts'
import type { ManagementOrder, ManagementViews } from './views.ts'

/** What the paths answer from. */
export interface ManagementContext {
  readonly views: ManagementViews
  readonly actors: Actors
  /** `mgmt_enabled` */
  readonly changesEnabled: boolean
  /** The path that precedes `/mgmt` and `/ui` in the addresses of a browser. */
  readonly prefix: string
  identity(): NodeIdentity
  /** The OpenAPI document as JSON text. */
  openapi(): Promise<string>
}

export interface ManagementRoute
  extends Pick<MonitorRoute, 'answer' | 'body' | 'description' | 'path' | 'query'> {
  readonly method: 'GET' | 'POST' | 'DELETE'
  /** That the actor must have; null: anybody may ask. */
  readonly permission: string | null
  /** Called when an actor asks who has not got the permission. */
  denied?(order: Pick<ManagementOrder, 'actor' | 'address' | 'params'>, why: string): void
  /**
   * The members of the answer beside `request_id` and `observed_at`, or a {@link TextAnswer}.
   * @throws RequestRefusal
   */
  reply(request: ManagementRequest): object | Promise<object>
}

export interface ManagementRequest extends Omit<MonitorRequest, 'accept' | 'by' | 'gone'> {
  /** Undefined where anybody may ask. */
  readonly actor: Actor | undefined
  readonly credentials: Credentials
  /** The header of this name. */
  readonly idempotencyKey: string | undefined
  setCookie(cookie: string): void
}

type Asked = Pick<MonitorRequest, 'query'>

/** All values of a query parameter that can be repeated: any of them will do. */
export function queryTexts({ query }: Asked, name: string): readonly string[] {
  const given = query[name]
  return (Array.isArray(given) ? given : [given]).filter(
    (one): one is string => typeof one === 'string' && one !== '',
  )
}

/**
 * The same, of which each must be one of `known`.
 * @throws RequestRefusal 400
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
      `${name} can not be ${JSON.stringify(wrong)}: it is one of ${known.join(', ')}`,
      known,
    )
  }
  return given as readonly T[]
}

/**
 * A query parameter that is a number of 0 or more.
 * @throws RequestRefusal 400
 */
export function queryNumber(request: Asked, name: string): number | undefined {
  const [given] = queryTexts(request, name)
  if (given === undefined) return undefined
  const number = Number(given)
  if (given.trim() !== '' && Number.isFinite(number) && number >= 0) return number
  throw new RequestRefusal(400, `${name} must be a number from 0 on, not ${JSON.stringify(given)}`)
}
