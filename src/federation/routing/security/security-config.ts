/** The requirements for signatures of route messages. */

export interface RouteSecurityConfig {
  readonly requireSignatures: boolean
  /** Whether unsigned messages are accepted. It applies only if `requireSignatures` is false. */
  readonly allowUnsigned: boolean
  /** The required algorithm. A signed message that names a different one is refused. */
  readonly signatureAlgorithm: string
  /**
   * Whether to accept the key embedded in a message if no key of its cluster is known. Such a key
   * proves that the message is intact, but not who sent it.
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
