/**
 * Incidents for which the first problem must give the whole answer, and its command must show the
 * evidence. The detectors were developed with these.
 */
import type { Clue } from '../harness/judge.ts'
import type { Incident } from '../harness/scenario.ts'
import { growingAnswers, retryStorm } from '../public/calls.ts'
import { blockedOrderKey, schedulerStops } from '../public/queues.ts'
import { lockNeverReleased } from '../public/shared-state.ts'
import { reconnectLoop, subscriptionLeak } from '../public/topics.ts'
import {
  callPerOrder,
  harmlessDeploy,
  leakingRelease,
  removedSchedule,
  renamedSignal,
} from './deploys.ts'
import { blockedLoop, slowDrift, tenantFlood, twoFaults } from './inside.ts'
import { connectionsTaken, longTransaction, rotatedKey, slowApi } from './outside.ts'

function showing({ truth, ...incident }: Incident, shown: Clue[], headline: Clue[] = []): Incident {
  return {
    ...incident,
    truth: truth && { ...truth, shown, headline: [...(truth.headline ?? []), ...headline] },
  }
}

export const CAUSE_INCIDENTS: readonly Incident[] = [
  renamedSignal,
  showing(retryStorm, ['payment.authorize', /usual/i]),
  leakingRelease,
  showing(lockNeverReleased, [/pdf-writer/]),
  harmlessDeploy,
  showing(growingAnswers, [/\d [kM]i?B/]),
  callPerOrder,
  tenantFlood,
  removedSchedule,
  showing(blockedOrderKey, [/unknown currency|account-2/], [/\d+ messages .* order key/]),
  slowDrift,
  showing(schedulerStops, ['job-planner']),
  connectionsTaken,
  showing(subscriptionLeak, ['transfer-relay']),
  rotatedKey,
  showing(reconnectLoop, [/reconnect/]),
  slowApi,
  twoFaults,
  blockedLoop,
  longTransaction,
]
