/**
 * The doctor's rules for queues: what happens in them (doctor-rules.ts), and names that several
 * have (division-doctor.ts).
 */
import { doctorOf, factsOf } from '../../../telemetry/index.ts'
import { type DivisionFacts, divisionFacts, divisionRules } from './division-doctor.ts'
import { type QueueListFacts, queueRules } from './doctor-rules.ts'
import { queueFactsCheck } from './fact-types.ts'

export interface QueueNodeFacts extends DivisionFacts, QueueListFacts {}

const { listOf, optional, record } = factsOf

export const queueDoctor = doctorOf<QueueNodeFacts>(
  record<QueueNodeFacts>({ ...divisionFacts, queues: optional(listOf(queueFactsCheck)) }),
  [...queueRules, ...divisionRules],
)
