/**
 * Whose token or key a request shows, besides `monitoring_token` and `monitoring_read_token`:
 * persons and programs have names and roles.
 */
import type { Socket } from 'node:net'
import type { FastifyRequest } from 'fastify'
import type { ManagementRole } from '../wire/index.ts'

export interface TokenHolder {
  /** Stands in the records of what it changes. */
  readonly name: string
  readonly role: ManagementRole
  /** False once the token has expired, was revoked, or is no longer in the settings. */
  readonly isValid: () => boolean
}

/** Somebody known who is not let in. */
export interface HolderRefusal {
  /** One sentence: why, and what to do. */
  readonly refusal: string
}

/** The credentials of a request. */
export interface ShownCredentials {
  readonly authorization: string | undefined
  readonly apiKey?: string | undefined
  /** The name in the verified certificate of a client. */
  readonly certificate?: string | undefined
}

/** Finds whose credential it is. Undefined: it belongs to nobody known here. */
export type FindHolder = (
  shown: ShownCredentials,
) => Promise<TokenHolder | HolderRefusal | undefined>

export type FoundHolder = Awaited<ReturnType<FindHolder>>

const ROLE_RANKS: Readonly<Record<ManagementRole, number>> = { reader: 0, operator: 1, admin: 2 }

/** Whether somebody is known, let in, and has at least this role. */
export function hasRole(found: FoundHolder, role: ManagementRole): found is TokenHolder {
  return found !== undefined && 'role' in found && ROLE_RANKS[found.role] >= ROLE_RANKS[role]
}

export interface RequestHoldersOptions {
  /** Undefined: nobody has a name here. */
  readonly findHolder?: FindHolder | undefined
  readonly certificateName?: ((socket: Socket) => string | undefined) | undefined
}

/**
 * The holder of each request's credential. It is looked up before the request is handled, since a
 * signed token is checked asynchronously.
 */
export class RequestHolders {
  readonly #options: RequestHoldersOptions
  readonly #found = new WeakMap<FastifyRequest, FoundHolder>()

  constructor(options: RequestHoldersOptions) {
    this.#options = options
  }

  async lookUp(request: FastifyRequest): Promise<FoundHolder> {
    const { certificateName, findHolder } = this.#options
    if (findHolder === undefined) return undefined
    const { authorization, 'x-api-key': apiKey } = request.headers
    const isShown = authorization !== undefined || apiKey !== undefined
    const certificate =
      isShown || isOfOtherPage(request) ? undefined : certificateName?.(request.socket)
    if (!isShown && certificate === undefined) return undefined
    const found = await findHolder({ authorization, apiKey: apiKey?.toString(), certificate })
    this.#found.set(request, found)
    return found
  }

  /** Of a request that was looked up. */
  of(request: FastifyRequest): FoundHolder {
    return this.#found.get(request)
  }
}

/** A browser shows its certificate with whatever any page asks. */
function isOfOtherPage({ headers: { host, origin } }: FastifyRequest): boolean {
  return origin !== undefined && URL.parse(origin)?.host !== host
}
