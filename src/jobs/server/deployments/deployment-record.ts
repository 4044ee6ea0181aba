/**
 * Decides which deployments of a queue count. A host tells a deployment neither its age nor that it
 * has been replaced, but its scheduler calls only the current one. So a deployment is *new* from
 * its first call, *current* once the scheduler has called it, and *replaced* when the scheduler has
 * turned to another. Only the scheduler brings a replaced one back, which is a rollback.
 *
 * A new deployment may really be an old one that had never been called. It can therefore add
 * triggers, but it removes or changes none of the current one, unless its number is higher.
 */
import { mergedTriggers } from '../events/trigger-leases.ts'

export interface Deployment {
  /** A digest of its application, its id and its triggers. */
  readonly key: string
  readonly application: string
  readonly number?: number | undefined
  readonly triggers: string
}

export interface LiveDeployment extends Deployment {
  /** The time of its first call, or that of its set-up while it is staged. */
  readonly seenMs: number
  /** Set while it has only been set up, which may be long before it goes live. */
  readonly isStaged?: true | undefined
  /** The time of a call of the scheduler within its last hour of such calls. */
  readonly scheduledMs?: number | undefined
  /** The time of a call within its last hour of calls, while no scheduler has called it. */
  readonly calledMs?: number | undefined
  /** A stored entry has this if its worker holds ordinary leases, which decide on its triggers. */
  readonly hasLeases?: true | undefined
}

export interface DeploymentRecord {
  /** The new and the current deployments, in the order of their first calls. */
  readonly live: readonly LiveDeployment[]
  /** The keys of the replaced deployments, oldest first. */
  readonly replaced: readonly string[]
}

export interface WorkerCall {
  /** Unix milliseconds. */
  readonly beganMs: number
  readonly isScheduled: boolean
  /** Set for a declaration that the script of a deploy may make. */
  readonly isSetUp?: boolean | undefined
}

/** A record is written this often if nothing changes. */
export const RENEWAL_MS = 3_600_000
/** A scheduler that calls once a day may be an hour late. After this time it counts as gone. */
export const SILENCE_MS = 26 * 3_600_000
/** The scheduler may go on calling the earlier deployment for this long after a deploy. */
const SWITCH_MS = 120_000
/**
 * Each application may have this many new ones. A deployment that these limits push out is new
 * again at its next call.
 */
const NEW_MAX = 8
const REPLACED_MAX = 200

export function readRecord(text: string | undefined): DeploymentRecord {
  return text === undefined ? { live: [], replaced: [] } : (JSON.parse(text) as DeploymentRecord)
}

export function recordAfter(
  record: DeploymentRecord,
  caller: Deployment,
  call: WorkerCall,
): DeploymentRecord {
  const { live, replaced } = record
  const rivals = live.filter((one) => one.key !== caller.key && areRivals(one, caller))
  // A slow call of the scheduler can arrive after its first call of the next deployment.
  const isOvertaken = rivals.some(({ scheduledMs = 0 }) => scheduledMs > call.beganMs)
  if (call.isScheduled && !isOvertaken) return withCurrent(record, caller, call.beganMs)
  const seen: LiveDeployment = { ...caller, seenMs: call.beganMs }
  if (!call.isSetUp && live.some(({ isStaged, key }) => isStaged && key === caller.key))
    return { live: live.map((one) => (one.key === caller.key ? seen : one)), replaced }
  if (isLive(record, caller)) return call.isSetUp ? record : withCall(record, caller, call.beganMs)
  if (replaced.includes(caller.key)) return record
  if (rivals.some((one) => outnumbers(one, caller))) return withReplaced(record, [caller])
  const excess = rivals.filter(({ scheduledMs }) => scheduledMs === undefined).slice(0, 1 - NEW_MAX)
  const own: LiveDeployment = call.isSetUp ? { ...seen, isStaged: true } : seen
  return { live: [...live.filter((one) => !excess.includes(one)), own], replaced }
}

export function isLive({ live }: DeploymentRecord, { key }: Deployment): boolean {
  return live.some((one) => one.key === key)
}

export function isCurrent({ live }: DeploymentRecord, { key }: Deployment): boolean {
  return live.some((one) => one.key === key && one.scheduledMs !== undefined)
}

/** Whether several deployments of this application have had calls, but none from a scheduler. */
export function lacksScheduler({ live }: DeploymentRecord, caller: Deployment): boolean {
  const called = live.filter((one) => areRivals(one, caller) && !one.isStaged)
  return called.length > 1 && called.every(({ scheduledMs }) => scheduledMs === undefined)
}

/** Returns the live deployments that have come after this one. */
export function successorsOf({ live }: DeploymentRecord, { key }: Deployment): LiveDeployment[] {
  return live.slice(live.findIndex((one) => one.key === key) + 1)
}

/**
 * Whether the triggers of this deployment count only for its own events, because it may never go
 * live. Those of a workflow's first deployment count at once, or its first events would be lost.
 */
export function isWithheld({ live }: DeploymentRecord, { key }: Deployment): boolean {
  return live.some((one) => one.key === key && one.isStaged) && live.some((one) => !one.isStaged)
}

/** Returns undefined if only leases decide on the triggers. */
export function triggersIn(record: DeploymentRecord): string | undefined {
  const counted = record.live.filter((one) => !one.hasLeases && !isWithheld(record, one))
  const current = counted.filter(({ scheduledMs }) => scheduledMs !== undefined)
  const rankOf = (one: LiveDeployment): number => {
    if (current.includes(one)) return 1
    return current.some((other) => outnumbers(one, other)) ? 2 : 0
  }
  const ranked = counted.toSorted((a, b) => rankOf(a) - rankOf(b))
  return ranked.length === 0 ? undefined : mergedTriggers(ranked.map(({ triggers }) => triggers))
}

function withCall(record: DeploymentRecord, { key }: Deployment, atMs: number): DeploymentRecord {
  const isDue = (one: LiveDeployment): boolean =>
    one.key === key && one.scheduledMs === undefined && atMs - lastCallMs(one) >= RENEWAL_MS
  const live = record.live.map((one) => (isDue(one) ? { ...one, calledMs: atMs } : one))
  return { ...record, live }
}

function lastCallMs({ calledMs, scheduledMs, seenMs }: LiveDeployment): number {
  return scheduledMs ?? calledMs ?? seenMs
}

function withCurrent(record: DeploymentRecord, caller: Deployment, atMs: number): DeploymentRecord {
  const known = record.live.find(({ key }) => key === caller.key)
  const isFresh = atMs - (known?.scheduledMs ?? Number.NEGATIVE_INFINITY) < RENEWAL_MS
  const own =
    known && isFresh ? known : { ...caller, seenMs: known?.seenMs ?? atMs, scheduledMs: atMs }
  const live = known ? record.live.map((one) => (one === known ? own : one)) : [...record.live, own]
  const hasEnded = (one: LiveDeployment, at: number): boolean => {
    if (one.scheduledMs !== undefined) return true
    const cameEarlier = known !== undefined && at < live.indexOf(own)
    return cameEarlier || atMs - one.seenMs > (one.isStaged ? SILENCE_MS : SWITCH_MS)
  }
  return withReplaced(
    {
      live: live.filter((one) => one === own || !isSilent(live, one, atMs)),
      replaced: record.replaced.filter((key) => key !== caller.key),
    },
    live.filter((one, at) => one !== own && areRivals(one, own) && hasEnded(one, at)),
  )
}

/**
 * Whether this application seems to be gone. Its deployments are then forgotten and not replaced,
 * so each is new again at its next call.
 */
function isSilent(live: readonly LiveDeployment[], of: Deployment, nowMs: number): boolean {
  return live.every((one) => !areRivals(one, of) || nowMs - lastCallMs(one) > SILENCE_MS)
}

function withReplaced(record: DeploymentRecord, ended: readonly Deployment[]): DeploymentRecord {
  return {
    live: record.live.filter((one) => !ended.includes(one)),
    replaced: [...record.replaced, ...ended.map(({ key }) => key)].slice(-REPLACED_MAX),
  }
}

/** Each application that defines the queue has its own current deployment. */
function areRivals(a: Deployment, b: Deployment): boolean {
  return a.application === b.application
}

function outnumbers(a: Deployment, b: Deployment): boolean {
  return areRivals(a, b) && a.number !== undefined && b.number !== undefined && a.number > b.number
}
