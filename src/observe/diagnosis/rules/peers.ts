/** The rules about nodes and their connectivity, ordered so that causes precede their effects. */

import type { Rule } from '../../../core/telemetry/index.ts'
import { certificateExpired, certificateExpiring } from './certificates.ts'
import { credentialRefused, nodeRefused, pythonNodeRefused } from './credentials.ts'
import { queueLeft, subscriberLeft } from './departed-receivers.ts'
import { linkMissing, linkSilent, seedNeedsCredential, seedUnreachable } from './dials.ts'
import { functionTaken, queueAway, serviceAway } from './lost-queues-and-services.ts'
import { monitoringUnreachable } from './monitoring.ts'
import { nameShared, releasesMixed } from './names-and-releases.ts'
import { clusterLost, nodesCutOff } from './partitions.ts'
import { nodeFrozen, peerVanished } from './vanished-nodes.ts'

export const peerRules: readonly Rule[] = [
  nodesCutOff,
  clusterLost,
  nodeFrozen,
  peerVanished,
  queueAway,
  functionTaken,
  serviceAway,
  queueLeft,
  subscriberLeft,
  monitoringUnreachable,
  certificateExpired,
  certificateExpiring,
  credentialRefused,
  seedNeedsCredential,
  seedUnreachable,
  linkMissing,
  linkSilent,
  nodeRefused,
  pythonNodeRefused,
  nameShared,
  releasesMixed,
]
