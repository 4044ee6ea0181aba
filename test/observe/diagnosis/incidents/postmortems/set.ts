/**
 * Incidents that are modelled on public post-mortems and bug reports. A model wrote them and their
 * truths from the user guides, without reading the detectors or seeing a diagnosis.
 */
import type { Incident } from '../harness/scenario.ts'
import {
  HOT_ROW,
  INDEX_MISSING,
  POOL_TAINTED,
  ROWS_DEADLOCK,
  SEQUENCE_EXHAUSTED,
} from './database.ts'
import {
  AGENT_SOCKETS_LEAK,
  API_CERTIFICATE_EXPIRED,
  API_SHAPE_CHANGED,
  SYNC_USES_QUOTA,
} from './http.ts'
import { JOB_IDS_COLLIDE, PARENTS_STARVE_CHILDREN, REQUESTS_NEVER_END } from './jobs.ts'

export const POSTMORTEM_INCIDENTS: readonly Incident[] = [
  SEQUENCE_EXHAUSTED,
  INDEX_MISSING,
  ROWS_DEADLOCK,
  HOT_ROW,
  POOL_TAINTED,
  API_CERTIFICATE_EXPIRED,
  SYNC_USES_QUOTA,
  API_SHAPE_CHANGED,
  AGENT_SOCKETS_LEAK,
  REQUESTS_NEVER_END,
  PARENTS_STARVE_CHILDREN,
  JOB_IDS_COLLIDE,
]
