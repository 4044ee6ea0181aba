/** The caller of a request, as the rest of the management API sees it. */
import type { Visitor } from '../../../core/transport/index.ts'
import type { ManagementRole } from '../../../core/wire/index.ts'
import type { FoundHolder } from '../holders.ts'

export interface Actor {
  /** The display name. */
  readonly name: string
  readonly role: ManagementRole
  readonly permissions: readonly string[]
  /**
   * The CSRF token that must accompany every change, or null if the caller is not authenticated by
   * a cookie.
   */
  readonly csrfToken: string | null
  /** The rate-limit key. Actors with the same key share one limit. */
  readonly key: string
  /**
   * Returns false once the actor's token is no longer accepted, or its session has ended. It is
   * absent if the actor has no token.
   */
  readonly isValid?: (() => boolean) | undefined
  /** A session has this in place of its token, which later requests do not contain. */
  readonly proof?: TokenProof | undefined
}

/**
 * Lets another node find out which role a caller's token has there. It contains no token, and no
 * node accepts it in an HTTP request.
 */
export type TokenProof =
  | { readonly kind: 'none' }
  | { readonly kind: 'static'; readonly digest: string }
  | { readonly kind: 'signed'; readonly claims: TokenClaims; readonly keys: readonly string[] }

interface TokenClaims {
  readonly id: string
  readonly name: string
  readonly role: ManagementRole
  /** In Unix seconds. */
  readonly expiresAt: number
}

/** The parts of a request that identify the caller. */
export interface Credentials extends Visitor {
  readonly host: string | undefined
  /** The path that precedes `/mgmt` and `/ui` in the caller's URLs. */
  readonly prefix: string
  readonly origin: string | undefined
  /** Whether the caller has used TLS for its own hop. */
  readonly usesTls: boolean
  readonly authorization: string | undefined
  readonly cookie: string | undefined
  readonly csrfToken: string | undefined
  /** The value of the `X-API-Key` header. */
  readonly apiKey: string | undefined
  /** The holder of the presented token or key, if it is a named credential. */
  readonly holder: FoundHolder
  readonly isChange: boolean
  /** Whether the request is a dry run, which changes nothing. */
  readonly isDryRun?: boolean
}
