/**
 * Incidents modelled on public post-mortems and issue trackers. They test whether the detectors
 * generalise, so do not read or run them while you design a detector.
 */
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
