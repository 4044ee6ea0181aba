/**
 * Incidents of ordinary applications on three replicas. They use plain drivers, `fetch` and
 * Express, and never `node.measure`.
 */
import type { Incident } from '../harness/scenario.ts'
import { dbLinkDelay, grantRevoked, poolHeld, redisBlocked } from './databases.ts'
import { hiddenRetries, paymentUnreachable, streamTrickles } from './providers.ts'
import { agentLoops, foreignSlow, limitTooLow, oldRunsFail, slotHeld } from './workflows.ts'

export const APPLICATION_INCIDENTS: readonly Incident[] = [
  hiddenRetries,
  paymentUnreachable,
  dbLinkDelay,
  foreignSlow,
  limitTooLow,
  agentLoops,
  streamTrickles,
  redisBlocked,
  oldRunsFail,
  poolHeld,
  grantRevoked,
  slotHeld,
]
