/**
 * Enters one session of a worker into the records of its queues, and acts on what they say. The
 * triggers of a record are also stored as a lease, which nodes respect. A session
 * in which nothing changes needs one statement for all its queues.
 */
import { backOff, type Env } from '../../../core/base/index.ts'
import { StorageError } from '../../../core/storage/index.ts'
import { CONSUMER_STOPPED, workflowOfQueue } from '../../../core/wire/index.ts'
import type { DeploymentRow, PostgresQueueStorage, RecordSwap } from '../../storage/index.ts'
import {
  EVENTS_QUEUE,
  eventOriginIn,
  NO_TRIGGERS,
  type ReceivedQueueMessage,
  readTriggers,
} from '../../wire/index.ts'
import { EVENTS_CONFIG } from '../events/event-dispatcher.ts'
import { shortDigest } from '../events/event-jobs.ts'
import {
  mergedTriggers,
  type TriggerLease,
  TriggerLeases,
  unionOf,
} from '../events/trigger-leases.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import {
  type Deployment,
  type DeploymentRecord,
  isCurrent,
  isLive,
  isWithheld,
  lacksScheduler,
  RENEWAL_MS,
  readRecord,
  recordAfter,
  SILENCE_MS,
  successorsOf,
  triggersIn,
  type WorkerCall,
} from './deployment-record.ts'
import { LeaseRenewals } from './lease-renewals.ts'
import type { OwnDeployment } from './own-deployment.ts'

export interface DeploymentSessionDeps {
  readonly env: Env
  readonly store: PostgresQueueStorage['shared']
  readonly queues: QueueRegistry
  readonly own: OwnDeployment
  /** The options that the worker has declared, and will not declare again, by queue. */
  readonly declared: Map<string, string> | undefined
  /** See `WorkerCall.isSetUp`. */
  readonly isSetUp: boolean | undefined
}

export interface SessionCall extends WorkerCall {
  /** A call without a time limit is that of a lasting process, which needs no scheduler. */
  readonly isEndless: boolean
}

type Run = ReceivedQueueMessage

interface Entered {
  readonly record: DeploymentRecord
  /** The triggers that all leases of the queue add up to. */
  readonly triggers: string | undefined
}

/** It sorts after the ULID of any other lease, so a deployment decides if they disagree. */
const HOLDER = '~deployment'
/** A run that is meant for a later deployment goes back to its queue, up to a certain age. */
const LEFT_RUN = { forSeconds: 5, ageSecondsMax: 600 }

export class DeploymentSession {
  /** Whether this deployment has left work to the one that has replaced it. */
  hasDeclined = false
  /** Whether this session has changed a record, as the first call after a deploy does. */
  hasSwapped = false
  readonly #deps: DeploymentSessionDeps
  readonly #leases: TriggerLeases
  readonly #entering = new Map<Deployment, Promise<unknown>>()
  readonly #entered = new Map<string, Entered>()
  #call: SessionCall
  /** It is set while the worker declares its workflows. */
  #renewals: LeaseRenewals | undefined

  constructor(deps: DeploymentSessionDeps) {
    const { env, isSetUp, queues, store } = deps
    this.#deps = deps
    this.#call = { beganMs: this.#nowMs, isEndless: false, isScheduled: false, isSetUp }
    const keys = () => store.clusterKeys
    this.#leases = new TriggerLeases({ env, queues, keys, isIntermittent: true })
  }

  /** Notes a call of `work`. Returns whether it may change what `admits` has answered so far. */
  noteCall(call: SessionCall): boolean {
    if (!call.isScheduled && !call.isEndless) return false
    this.#call = { ...call, isEndless: call.isEndless || this.#call.isEndless }
    this.#entering.clear()
    this.hasDeclined = false
    return true
  }

  /** Resolves with whether this deployment may declare and consume the queue. */
  async admits(queue: string): Promise<boolean> {
    const { own } = this.#deps
    const caller = own.queues.get(queue)
    // No scheduler calls a preview, so previews hold ordinary leases.
    if (caller === undefined || own.identity.preview) return true
    if (!this.#entering.has(caller)) {
      const missing = [...own.queues].filter(([, one]) => !this.#entering.has(one))
      const entering = this.#enterSoon(missing)
      for (const [, one] of missing) this.#entering.set(one, entering)
    }
    await this.#entering.get(caller)
    const record = this.#entered.get(queue)?.record
    if (record === undefined) return true
    if (lacksScheduler(record, caller))
      own.warnOnce(
        'no scheduler',
        `no scheduler has called any deployment of ${caller.application}, so earlier deployments keep their triggers and still take work. Let your scheduler call work({ forMs, scheduled: true }), or request the route for work in Next.js`,
      )
    const isReplaced = own.isReplacedIn(record, caller)
    if (isReplaced) {
      this.hasDeclined = true
      own.warnOfReplacement()
    }
    const isForOwnEvents = isReplaced || isWithheld(record, caller)
    if (isForOwnEvents && caller.triggers !== NO_TRIGGERS) await this.#openForEvents(queue)
    return !isReplaced
  }

  /**
   * Gives an admitted queue the triggers that its record and its leases add up to. Only the
   * scheduler's call removes any, because those of production may be in leases that have expired.
   */
  async applyTriggers(queue: string): Promise<void> {
    const stored = this.#deps.queues.get(queue)?.config.triggers
    const leased = this.#entered.get(queue)?.triggers
    if (this.#holdsLeases || !stored || !leased) return
    const removes = this.#call.isScheduled
    if (stored !== (removes ? leased : mergedTriggers([stored, leased])))
      await this.#leases.apply(queue, { removes })
  }

  /** Lets the leases that `declare` takes share one statement, which follows it. */
  async renewingTogether(declare: () => Promise<unknown>): Promise<void> {
    const renewals = new LeaseRenewals(this.#deps.env.clock, this.#deps.store.deployments)
    this.#renewals = renewals
    await declare().finally(() => {
      this.#renewals = undefined
    })
    // After a failure, each workflow tries again with its next renewal.
    await Promise.allSettled((await renewals.write()).map((left) => this.renew(...left)))
  }

  // The next three methods stand in for the `TriggerLeases` of a node.

  async renew(queue: string, lease: TriggerLease): Promise<void> {
    if (!this.#holdsLeases) return this.applyTriggers(queue)
    const stored = this.#deps.queues.get(queue)?.config.triggers ?? undefined
    if (!this.#renewals?.add(queue, lease, stored)) await this.#leases.renew(queue, lease)
  }

  async bridgeOutage(...given: Parameters<TriggerLeases['bridgeOutage']>): Promise<void> {
    if (this.#holdsLeases) await this.#leases.bridgeOutage(...given)
  }

  /** The code is still deployed when a call ends. */
  async end(): Promise<void> {}

  /**
   * Returns the runs that this deployment may work on. It gives back those that were started by an
   * event which only a later deployment takes, because its code does not expect their input.
   */
  async screen(
    { queue_name: name, subscriber_id: consumer }: { queue_name: string; subscriber_id: string },
    runs: readonly Run[],
  ): Promise<readonly Run[]> {
    const { env, own, queues, store } = this.#deps
    const caller = own.queues.get(name)
    if (caller === undefined || own.identity.preview || !workflowOfQueue(name)) return runs
    const eventOf = ({ options }: Run) => eventOriginIn(options.headers)?.name
    const isYoung = (run: Run) => env.clock.wall() - run.created_at < LEFT_RUN.ageSecondsMax
    const unknown = runs.filter(
      (run) => eventOf(run) !== undefined && !startsOn(caller, eventOf(run)) && isYoung(run),
    )
    if (unknown.length === 0) return runs
    const rows = await store.deployments.read([shortDigest(name)], this.#nowMs)
    const later = successorsOf(readRecord(rows.find(isRecord)?.value), caller)
    const left = unknown.filter((run) => later.some((one) => startsOn(one, eventOf(run))))
    const rejection = { detail: CONSUMER_STOPPED, unreadSeconds: LEFT_RUN.forSeconds }
    // A run that cannot be given back times out.
    await Promise.allSettled(
      left.map(({ attempt, message_id: id, token }) =>
        queues.get(name)?.durably.reject(id, consumer, { ...rejection, attempt, token }),
      ),
    )
    return runs.filter((run) => !left.includes(run))
  }

  get #holdsLeases(): boolean {
    return this.#deps.own.identity.preview === true || this.#call.isEndless
  }

  get #nowMs(): number {
    return Math.floor(this.#deps.env.clock.wall() * 1000)
  }

  /**
   * Events reach only workflows that have or had triggers. See `OwnDeployment.amend`. This also
   * keeps a declaration from storing its triggers as the first ones of the workflow.
   */
  async #openForEvents(queue: string): Promise<void> {
    const { queues } = this.#deps
    if (queues.get(queue)?.config.triggers) return
    await queues.create(EVENTS_QUEUE, EVENTS_CONFIG)
    await queues.update(queue, (now) => (now.triggers ? {} : { triggers: NO_TRIGGERS }))
  }

  /** It waits out an outage, for as long as the session lasts. */
  async #enterSoon(queues: readonly (readonly [string, Deployment])[]): Promise<void> {
    for (let failures = 1; ; failures++) {
      try {
        return await this.#enter(queues)
      } catch (error) {
        if (!(error instanceof StorageError && error.code === 'storage_unavailable')) throw error
        await backOff(this.#deps.env, failures)
      }
    }
  }

  async #enter(queues: readonly (readonly [string, Deployment])[]): Promise<void> {
    const { own, store } = this.#deps
    const keys = queues.map(([queue]) => shortDigest(queue))
    for (;;) {
      const rows = await store.deployments.read(keys, this.#nowMs)
      const isProduction = this.#call.isScheduled || own.identity.preview === false
      if (isProduction && rows.some(({ kind }) => kind === 'preview'))
        await store.deployments.giveTo('production')
      const byQueue = Map.groupBy(rows, ({ key }) => key.split(' ')[0])
      const swaps = queues.flatMap(
        ([queue, caller], at) => this.#plan(queue, caller, byQueue.get(keys[at]) ?? []) ?? [],
      )
      this.hasSwapped ||= swaps.length > 0
      // A swap fails only if that of another process succeeds.
      if (swaps.length === 0 || (await store.deployments.swap(swaps, this.#nowMs))) return
    }
  }

  /** Notes the record that follows from this call, and returns the write if one is needed. */
  #plan(queue: string, caller: Deployment, rows: readonly DeploymentRow[]): RecordSwap | undefined {
    const [{ declared }, call] = [this.#deps, this.#call]
    const [key, before] = [shortDigest(queue), rows.find(isRecord)?.value]
    const earlier = readRecord(before)
    const isScheduled = call.isScheduled || call.isEndless
    const record = recordAfter(earlier, caller, { ...call, isScheduled })
    // Another deployment may have changed the options since this one has declared them.
    if (isCurrent(record, caller) && !isCurrent(earlier, caller)) declared?.delete(queue)

    const leaseKey = `${key} ${HOLDER}`
    const held = rows.find((row) => row.key === leaseKey)
    const triggers = workflowOfQueue(queue) ? triggersIn(record) : undefined
    const lease = triggers === undefined ? undefined : { worker: HOLDER, triggers, isOwn: false }
    const others = rows
      .filter((row) => row.kind === 'lease' && row !== held)
      .map(({ value }) => JSON.parse(value) as TriggerLease)
    this.#entered.set(queue, { record, triggers: unionOf(lease ? [...others, lease] : others) })

    const [value, expiresMs] = [JSON.stringify(record), this.#nowMs + SILENCE_MS]
    const renews = lease !== undefined && isLive(record, caller)
    if (value === before && !(renews && expiresMs - (held?.expiresMs ?? 0) > RENEWAL_MS))
      return undefined
    const written = lease
      ? { key: leaseKey, value: JSON.stringify(lease), expiresMs }
      : held && { key: leaseKey, value: held.value, expiresMs: 0 }
    return { key, before, value, ...(written && { lease: written }) }
  }
}

function startsOn({ triggers }: Deployment, event: string | undefined): boolean {
  return readTriggers(triggers)?.some((one) => one.event === event && one.starts) === true
}

function isRecord({ kind }: DeploymentRow): boolean {
  return kind === 'record'
}
