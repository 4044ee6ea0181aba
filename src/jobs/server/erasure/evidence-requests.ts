/**
 * A process that has only the database cannot reach the memory of the running nodes. It leaves a
 * request in the database, and a node deletes that once it has erased the evidence of the cluster.
 */
import { type Cancel, type Env, pause } from '../../../core/base/index.ts'
import { surveyStored } from '../../../core/storage/index.ts'
import { ErrorSurveyor } from '../../../core/telemetry/index.ts'
import type { PostgresQueueStorage, PostgresQueueStore } from '../../storage/index.ts'
import { type EvidenceRequest, eraseEvidence } from './evidence-erasure.ts'

const REQUESTS = 'queue.evidence_requests'
const LOOK_MS = 1_000
const POLL_MS = 100
const WAIT_MS = 20_000
const REQUESTS_AT_ONCE = 100
const NO_NODES = { surveyNodes: async () => [], eraseAtNodes: async () => [] }

/** Like `eraseEvidence`, for a process without a node. */
export async function requestEvidenceErasure(
  { clock, random, timers }: Env,
  { clusterKeys: keys, evidence }: PostgresQueueStore,
  request: EvidenceRequest,
): Promise<boolean> {
  const pairs = await evidence.pairs()
  const holders = await evidence.holders()
  if (holders.length === 0) return eraseEvidence(request, { ...NO_NODES, pairs })
  if (request.messages.length === 0) {
    const stored = new ErrorSurveyor(request)
    await surveyStored(pairs, stored)
    if (stored.survey.messages.length === 0) return false
  }
  const id = random.ulid()
  await keys.put(REQUESTS, id, JSON.stringify(request), null)
  for (const endMs = clock.monotonic() + WAIT_MS; clock.monotonic() < endMs;) {
    await pause(timers, POLL_MS)
    if ((await keys.get(REQUESTS, id, 0)) === undefined) return true
  }
  await keys.remove(REQUESTS, id)
  throw new Error(
    `the running nodes (${holders.join(', ')}) have not erased its errors from their evidence; upgrade them, or read their logs`,
  )
}

/** Lets a node carry out these requests. It tries one that fails again at its next look. */
export function followEvidenceRequests(
  { log }: Env,
  storage: PostgresQueueStorage,
  nodeId: string,
  erase: (request: EvidenceRequest) => Promise<unknown>,
): Cancel {
  const keys = storage.shared.clusterKeys
  // Unless it is a replica or has announced itself, other processes do not wait for this node.
  let mustAnnounce = storage.cluster === undefined
  function announce(): void {
    if (!mustAnnounce) return
    mustAnnounce = false
    storage.shared.evidence.announce(nodeId).catch(() => {
      mustAnnounce = true
    })
  }
  announce()
  let failure: string | undefined
  async function look(): Promise<void> {
    const before = failure
    failure = undefined
    for (const { key, value } of await keys.page(REQUESTS, '', REQUESTS_AT_ONCE, 0))
      try {
        await erase(JSON.parse(value))
        await keys.remove(REQUESTS, key)
      } catch (error) {
        failure = `the errors of erased work are still in the evidence: ${error}`
      }
    if (failure !== undefined && failure !== before) log.scope('queue').warn(failure)
  }
  const changes = storage.changesOfKeys(REQUESTS)
  return storage.watches.add(LOOK_MS, changes, (isDue) => {
    announce()
    return (isDue || failure) && look()
  })
}
