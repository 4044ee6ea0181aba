/** Decides which nodes this node trusts when they state a caller's identity. */

import { isCredentialRequired } from '../../../cluster/authorization/index.ts'
import type { Peers } from '../../../cluster/fabric/index.ts'
import type { CallerTrust } from '../../../core/rpc/index.ts'
import type { Settings } from '../../../core/settings/index.ts'

export function createCallerTrust(
  settings: Settings,
  peers: Pick<Peers, 'identityOf' | 'sender'>,
): CallerTrust {
  const { peerApiKey, peerApiKeys, peerAuthToken, peerAuthTokens, tlsRequireClientCert } = settings
  const asksForCredentials = isCredentialRequired(settings)
  const asksNodes =
    settings.databaseUrl !== null ||
    tlsRequireClientCert ||
    Object.keys({ ...peerAuthTokens, ...peerApiKeys }).length > 0

  return {
    asksForCredentials,
    namesCallers:
      asksNodes || peerAuthToken !== null || peerApiKey !== null || settings.tlsCertFile !== null,
    clusterOf: (id) => peers.sender.clusterOf(id),
    carriesUsers: (id) =>
      peers.sender.has(id, 'users/1') && peers.sender.clusterOf(id) === settings.clusterId,
    vouches(nodeId) {
      if (!asksNodes || !peers.sender.has(nodeId, 'callers/1')) return false
      // A node that this node dialed is trusted. It has received this node's credential, and was
      // named by the settings or by trusted nodes.
      const { method, role } = peers.identityOf(nodeId) ?? { method: 'none', role: 'node' }
      return role === 'node' || (role === undefined && method === 'client-cert')
    },
  }
}
