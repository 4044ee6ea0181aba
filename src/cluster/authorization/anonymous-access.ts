/**
 * Decides who gets in without a credential. This is the one rule for all ports of a node: a caller
 * needs a grant in `anonymous_access`, unless it is local and the node has no tokens.
 *
 * On a node without tokens, the secrets of discovery are checked here too. They are optional, so
 * they do not close the port to local callers.
 */
import { isLoopbackHost } from '../../core/base/index.ts'
import { ANONYMOUS, type Settings } from '../../core/settings/index.ts'
import {
  type AccessRefused,
  type AccessRequest,
  type AnonymousRule,
  headersWithToken,
  isWildcardHost,
  REFUSED_CREDENTIAL,
  type RemoteIdentity,
  TrustedProxies,
} from '../../core/transport/index.ts'
import { hasTokens, isCredentialRequired } from './credentials.ts'
import { viewersOf } from './visibility.ts'

/** One of the node's own ports, or a web server to which the node is attached. */
type Port = 'own' | 'web'

const ADVICE: Readonly<Record<Port, string>> = {
  own: 'Give the node auth_tokens for clients and peer_auth_tokens for nodes, or add "clients" or "nodes" to its anonymous_access',
  web: 'Give the node auth_tokens, or attach it with the option authenticate, or add "web" to its anonymous_access',
}
/** Other loopback addresses are not local: Istio forwards remote connections from 127.0.0.6. */
const LOCAL_ADDRESS = /^(?:::1|(?:::ffff:)?127\.0\.0\.1)$/

export function anonymousRule(settings: Settings, port: Port): AnonymousRule {
  const proxies = new TrustedProxies(settings.trustedProxies)
  const viewers = viewersOf(settings)
  const tellsCallersApart = isCredentialRequired(settings)
  const isGranted = isAnonymousGranted(settings, port)
  const isClosed = hasTokens(settings)
  // A caller without a name would look like the application that runs the node.
  const name = isGranted && tellsCallersApart ? { name: ANONYMOUS } : {}
  const admitsAnyNode = port === 'own' && settings.anonymousAccess.includes('nodes')

  return (request): RemoteIdentity | AccessRefused => {
    const credential = viewers.checkCredential(headersWithToken(request))
    if (credential === 'wrong') return REFUSED_CREDENTIAL
    // Such a secret has no name, so it could not be limited where callers have rights.
    if (credential === 'valid' && !tellsCallersApart) return { method: 'none', role: 'client' }
    const notLocal =
      port === 'web' && !settings.development
        ? 'a web server trusts local callers only with the setting development'
        : whyNotLocal(request, proxies)
    if (!isGranted && isClosed) return REFUSED_CREDENTIAL
    if (!isGranted && notLocal !== undefined)
      return { status: 401, reason: `${REFUSED_CREDENTIAL.reason}: ${notLocal}. ${ADVICE[port]}` }
    const isTrusted = port === 'own' && notLocal === undefined && !tellsCallersApart
    return { method: 'none', ...name, ...(!admitsAnyNode && !isTrusted && { role: 'client' }) }
  }
}

/** A node can do whatever a client can, so the grant for nodes includes that for clients. */
export function isAnonymousGranted(
  { anonymousAccess }: Pick<Settings, 'anonymousAccess'>,
  port: Port,
): boolean {
  return anonymousAccess.some((grant) => (grant === 'web') === (port === 'web'))
}

function whyNotLocal(request: AccessRequest, proxies: TrustedProxies): string | undefined {
  const { headers, isSimulated, remoteAddress } = request
  if (isSimulated) return undefined
  if (proxies.visitorOf({ remoteAddress }, headers).isProxied)
    return 'the connection came through a proxy'
  if (!LOCAL_ADDRESS.test(remoteAddress)) return 'the connection did not come over loopback'
  // A proxy that adds no header of its own may still pass on the name of its site. TCP has none.
  const name = URL.parse(`http://${headers.host ?? 'localhost'}`)?.hostname ?? 'invalid'
  const isLocalName = isLoopbackHost(name) || isWildcardHost(name) || name.endsWith('.localhost')
  return isLocalName ? undefined : 'the Host header does not name a loopback address'
}
