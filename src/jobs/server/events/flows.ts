/**
 * Assigns the jobs of the queue of events to flows. As in stochastic fair queueing, the tenants of
 * a workflow are hashed to a fixed number of flows, so that a flood with a tag for each event
 * cannot take all turns. flow-ranks.ts and flow-turns.ts serve the flows.
 */
import { withoutMatchTags } from '../../../core/wire/index.ts'
import {
  EVENT_FLOW_HEADER,
  EVENT_KEY_TAG,
  type QueueSendOptions,
  tagsIn,
  termsOf,
} from '../../wire/index.ts'
import { type Delivery, shortDigest } from './event-jobs.ts'

/** Events are `bulk` if they exceed the allowance of their tenant. A `copy` is that of a match. */
type FlowKind = 'bulk' | 'collector' | 'copy' | 'event'

interface FlowingJob {
  readonly delivery: Delivery | undefined
  readonly options: QueueSendOptions
}

const FLOWS_PER_KIND = 64

/** Returns a digest of the job's workflow, fair key and tags. */
export function tenantOf({ delivery, options }: FlowingJob): string {
  const { [EVENT_KEY_TAG]: _, ...tags } = withoutMatchTags(tagsIn(options.headers ?? undefined))
  const { starts, workflow = '' } = delivery ?? {}
  return shortDigest([workflow, starts?.fairKey ?? null, termsOf(tags).sort()])
}

export function inFlow<Job extends FlowingJob>(
  job: Job,
  kind: FlowKind,
  tenant: string = tenantOf(job),
): Job {
  const { delivery, options } = job
  const bucket = Number.parseInt(tenant.slice(0, 4), 16) % FLOWS_PER_KIND
  const flow = `${delivery?.workflow ?? ''}/${kind}/${bucket}`
  const headers = { ...options.headers, [EVENT_FLOW_HEADER]: flow }
  return { ...job, options: { ...options, headers } }
}
