/**
 * The doctor's rules for queues: problems within a queue (doctor-rules.ts), names that several
 * queues share (division-doctor.ts), queues whose nodes are down (absence-doctor.ts), paused limits
 * of steps (limit-doctor.ts), runs that wait for a deploy (blocked-runs.ts) or for a slot that
 * stays taken (stuck-lines.ts, waiting-siblings.ts), hooks that keep failing (failing-hooks.ts),
 * missing keys (encryption-doctor.ts), and events that go nowhere or in a circle (event-doctor.ts).
 */

import { doctorOf, factsOf } from '../../../core/telemetry/index.ts'
import { queueFactsCheck } from '../front/counts/fact-types.ts'
import { type AbsenceFacts, absenceFacts, absenceRules } from './absence-doctor.ts'
import { type BlockedRunFacts, blockedRunFacts, blockedRunRules } from './blocked-runs.ts'
import { type DivisionFacts, divisionFacts, divisionRules } from './division-doctor.ts'
import { type QueueListFacts, queueRules } from './doctor-rules.ts'
import { type EncryptionFacts, encryptionFacts, encryptionRules } from './encryption-doctor.ts'
import { type EventFacts, eventFacts, eventRules } from './event-doctor.ts'
import { type FailingHookFacts, failingHookFacts, hookFailing } from './failing-hooks.ts'
import { type LimitFacts, limitFacts, limitPaused, limitStalled } from './limit-doctor.ts'
import { type StuckLineFacts, slotHeld, stuckLineFacts } from './stuck-lines.ts'
import { siblingWaits, type WaitingSiblingFacts, waitingSiblingFacts } from './waiting-siblings.ts'

export interface QueueNodeFacts
  extends AbsenceFacts,
    BlockedRunFacts,
    DivisionFacts,
    EncryptionFacts,
    EventFacts,
    FailingHookFacts,
    LimitFacts,
    QueueListFacts,
    StuckLineFacts,
    WaitingSiblingFacts {}

const { listOf, optional, record } = factsOf

export const queueDoctor = doctorOf<QueueNodeFacts>(
  record<QueueNodeFacts>({
    ...absenceFacts,
    ...blockedRunFacts,
    ...divisionFacts,
    ...encryptionFacts,
    ...eventFacts,
    ...failingHookFacts,
    ...limitFacts,
    ...stuckLineFacts,
    ...waitingSiblingFacts,
    queues: optional(listOf(queueFactsCheck)),
  }),
  [
    ...queueRules,
    limitPaused,
    limitStalled,
    ...blockedRunRules,
    slotHeld,
    siblingWaits,
    hookFailing,
    ...encryptionRules,
    ...eventRules,
    ...divisionRules,
    ...absenceRules,
  ],
)
