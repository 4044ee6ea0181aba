/** Incidents modelled on public post-mortems and issue trackers. */
import type { Incident } from '../harness/scenario.ts'
import { callPerItem, growingAnswers, retryStorm } from './calls.ts'
import {
  blockedOrderKey,
  readOnlyDatabase,
  schedulerStops,
  workOutlastsVisibility,
} from './queues.ts'
import { invalidationOnEveryWrite, lockNeverReleased } from './shared-state.ts'
import { publicationLoop, reconnectLoop, subscriptionLeak } from './topics.ts'

export const PUBLIC_INCIDENTS: readonly Incident[] = [
  retryStorm,
  callPerItem,
  growingAnswers,
  workOutlastsVisibility,
  schedulerStops,
  blockedOrderKey,
  readOnlyDatabase,
  subscriptionLeak,
  publicationLoop,
  reconnectLoop,
  lockNeverReleased,
  invalidationOnEveryWrite,
]
