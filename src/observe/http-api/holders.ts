/**
 * Identifies the holder of the token or key in a request. Apart from the shared `monitoring_token`
 * and `monitoring_read_token`, users and applications can have their own credentials, each with a
 * name and a role.
 */
import type { Socket } from 'node:net'
import type { FastifyRequest } from 'fastify'
import type { ManagementRole } from '../../core/wire/index.ts'

export interface TokenHolder {
  /** The name that the audit log records for the holder's changes. */
  readonly name: string
  readonly role: ManagementRole
  /**
   * Returns false once the token has expired, has been revoked, or has been removed from the
   * settings.
   */
  readonly isValid: () => boolean
}

/** The result for a credential that is recognised but not accepted. */
export interface HolderRefusal {
  /** One sentence that says why the credential was refused and what to do about it. */
  readonly refusal: string
}

/** The credentials of a request. */
export interface ShownCredentials {
  readonly authorization: string | undefined
  readonly apiKey?: string | undefined
  /** The name in the client's verified TLS certificate. */
  readonly certificate?: string | undefined
}

/** Looks up the holder of a credential. Resolves with undefined if the credential is unknown. */
export type FindHolder = (
  shown: ShownCredentials,
) => Promise<TokenHolder | HolderRefusal | undefined>

export type FoundHolder = Awaited<ReturnType<FindHolder>>

const ROLE_RANKS: Readonly<Record<ManagementRole, number>> = { reader: 0, operator: 1, admin: 2 }

/** Returns whether a lookup found an accepted holder with at least the given role. */
export function hasRole(found: FoundHolder, role: ManagementRole): found is TokenHolder {
  return found !== undefined && 'role' in found && ROLE_RANKS[found.role] >= ROLE_RANKS[role]
}

export interface RequestHoldersOptions {
  /** Looks up named credentials. It is absent if the node has none. */
  readonly findHolder?: FindHolder | undefined
  readonly certificateName?: ((socket: Socket) => string | undefined) | undefined
}

/**
 * Stores the credential holder of each request. The lookup happens before the request is handled,
 * because verifying a signed token is asynchronous.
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
      isShown || isCrossOrigin(request) ? undefined : certificateName?.(request.socket)
    if (!isShown && certificate === undefined) return undefined
    const found = await findHolder({ authorization, apiKey: apiKey?.toString(), certificate })
    this.#found.set(request, found)
    return found
  }

  /** Returns the holder that `lookUp` found for a request. */
  of(request: FastifyRequest): FoundHolder {
    return this.#found.get(request)
  }
}

/**
 * Returns whether a request is cross-origin. Its client certificate is then ignored, because a
 * browser presents the certificate regardless of which website makes the request.
 */
function isCrossOrigin({ headers: { host, origin } }: FastifyRequest): boolean {
  return origin !== undefined && URL.parse(origin)?.host !== host
}
