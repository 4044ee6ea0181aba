/** The requirements for signatures of route messages. */

export interface RouteSecurityConfig {
  readonly requireSignatures: boolean
  /** Applies only while signatures are not required. */
  readonly allowUnsigned: boolean
  /** A signed message that names another algorithm is refused. */
  readonly signatureAlgorithm: string
  /**
   * If no key of a cluster is known, accept the one inside its message. That proves that the
   * message is intact, but not who sent it.
   */
  readonly allowEmbeddedKeys: boolean
}

export const DEFAULT_ROUTE_SECURITY: RouteSecurityConfig = {
  requireSignatures: false,
  allowUnsigned: true,
  signatureAlgorithm: 'ed25519',
  allowEmbeddedKeys: true,
}

export function admitsUnsigned({ requireSignatures, allowUnsigned }: RouteSecurityConfig): boolean {
  return !requireSignatures && allowUnsigned
}
