/**
 * Handles the requests that only the leader of the coordination group answers: values, locks and
 * their leases, and membership changes. Other nodes forward their requests to the leader (see
 * leader-client.ts).
 */
import type { Env, LogScope } from '../../../core/base/index.ts'
import { CoordinationInputError, HistoryGoneError } from '../../../core/wire/index.ts'
import type { KeyChange, KeyValue, Page } from '../key-values/key-value-table.ts'
import { replacingWrite, valuesId } from '../key-values/replacing-write.ts'
import { Leases, placeKey } from '../locks/leases.ts'
import type { LockMeters } from '../locks/lock-meters.ts'
import { nodeOf } from '../raft/bootstrap.ts'
import type { Group } from '../raft/group.ts'
import { type CoordinationMachine, commandsOf, type Result } from '../state-machine.ts'
import { CommandBatches } from './command-batches.ts'
import type { CoordinationAnswers, CoordinationRequest } from './requests.ts'
import { Waiters } from './waiters.ts'

type RequestTo<Ask extends CoordinationRequest['ask']> = Extract<CoordinationRequest, { ask: Ask }>
type AnyAnswer = CoordinationAnswers[keyof CoordinationAnswers]
/** The requests that add nothing to the log. */
type ReadRequest = RequestTo<'get' | 'list' | 'backup' | 'lock' | 'renew' | 'watch'>

/** The time reserved for the answer to travel back. */
const ANSWER_MS = 200
/**
 * The maximum size of the values or changes in one answer, in characters. A longer answer would
 * delay heartbeats and could exceed the link's message limit.
 */
const PAGE_SIZE = 512 * 1024
/** The pause between two attempts of a write that is waiting for pending commands. */
const RETRY_MS = 10
/** How long the release of an expired lock may take before it is retried. */
const RELEASE_MS = 5_000
/**
 * The subject that watch requests wait on. Requests for a lock wait on their `placeKey` instead.
 */
const VALUES = 'values'

export class LeaderService {
  readonly #env: Env
  readonly #group: Group<readonly Result[]>
  readonly #machine: CoordinationMachine
  readonly #log: LogScope
  readonly #commands: CommandBatches
  readonly #waiters: Waiters
  readonly #leases: Leases
  readonly #meters: LockMeters | undefined
  #isLeading = false

  constructor(
    env: Env,
    group: Group<readonly Result[]>,
    machine: CoordinationMachine,
    meters?: LockMeters,
  ) {
    this.#meters = meters
    this.#env = env
    this.#group = group
    this.#machine = machine
    this.#log = env.log.scope('raft.tasks')
    this.#commands = new CommandBatches(env, group)
    this.#waiters = new Waiters(env.timers)
    this.#leases = new Leases(env, (name, holder) => this.#releaseExpired(name, holder))
  }

  /**
   * Answers a request. Rejects with `NotLeaderError`, `OutcomeUnknownError`, or an error specific
   * to the request.
   */
  async answer(request: CoordinationRequest, timeoutMs: number): Promise<AnyAnswer> {
    switch (request.ask) {
      case 'write':
        return this.#write(request, timeoutMs)
      case 'acquire':
        return this.#acquire(request, timeoutMs)
      case 'release': {
        const { holder, name } = request
        const result = await this.#commands.submit({ op: 'release', name, holder }, timeoutMs)
        return 'released' in result && result.released
      }
      case 'raise': {
        const result = await this.#commands.submit({ op: 'raise', above: request.above }, timeoutMs)
        return result as CoordinationAnswers['raise']
      }
      case 'hand_over':
        return this.#transferLeadership(request.node)
      case 'replace':
        return this.#replaceMember(request)
      default:
        return this.#read(request, timeoutMs)
    }
  }

  /** Called after entries were applied or the leader changed. */
  changed(): void {
    const wasLeading = this.#isLeading
    this.#isLeading = this.#group.member.role === 'leader'
    const { locks } = this.#machine
    const touched = this.#machine.takeTouched()
    if (this.#isLeading !== wasLeading) {
      this.#leases.restart(this.#isLeading ? locks.all() : [])
      this.#meters?.clear()
      this.#waiters.endAll()
    }
    if (!this.#isLeading) return
    for (const { holder, name } of touched) {
      this.#leases.update(name, holder, locks.placeOf(name, holder))
      this.#meters?.changed(name, holder, locks)
      this.#waiters.notify(placeKey(name, holder))
      if (this.#log.debugOn) this.#log.debug(`lease counted lock=${name} holder=${holder}`)
    }
    this.#waiters.notify(VALUES)
  }

  stop(): void {
    this.#leases.restart([])
    this.#isLeading = false
    this.#waiters.endAll()
  }

  // --- Values ---

  async #write(
    request: RequestTo<'write'>,
    timeoutMs: number,
  ): Promise<CoordinationAnswers['write']> {
    const { expected, id, writes } = request
    const deadlineMs = this.#deadline(timeoutMs)
    let result = await this.#commands.submit({ op: 'write', id, expected, writes }, timeoutMs)
    if ('full' in result) result = await this.#replaceValues(request, deadlineMs)
    if ('full' in result)
      throw new CoordinationInputError(
        'the values of this group have reached their size limit: delete keys, or keep large values in a queue or cache',
      )
    return result as CoordinationAnswers['write']
  }

  /**
   * Retries a write that found the table full. New values may still use the space of the values
   * that they replace.
   */
  async #replaceValues(request: RequestTo<'write'>, deadlineMs: number): Promise<Result> {
    for (;;) {
      const known = this.#machine.resultOf(valuesId(request.id))
      if (known !== undefined) return known
      const pending = this.#group.member.log
        .from(this.#group.appliedIndex + 1)
        .flatMap(({ command, type }) => (type === 'command' ? commandsOf(command) : []))
      const commands = replacingWrite(request, this.#machine.keyValues, pending)
      const leftMs = deadlineMs - this.#env.clock.monotonic()
      if (commands === undefined || leftMs <= 0) return { full: true }
      if (commands !== 'later') {
        // Bypass the batching, because no other command may come between the state that was
        // examined and this entry.
        const text = JSON.stringify(commands)
        const [room, values] = await this.#group.submit(text, this.#env.random.ulid(), leftMs)
        return (room !== undefined && 'refused' in room ? room : values) as Result
      }
      await new Promise<void>((resolve) => void this.#env.timers.after(RETRY_MS, resolve))
    }
  }

  async #read(request: ReadRequest, timeoutMs: number): Promise<AnyAnswer> {
    const deadlineMs = this.#deadline(timeoutMs)
    // Confirm with a majority first, because this member may have been replaced as the leader
    // without knowing it.
    await this.#group.readBarrier(timeoutMs)
    switch (request.ask) {
      case 'get':
        return this.#machine.keyValues.get(request.key) ?? null
      case 'list':
        return this.#listPage(request)
      case 'backup':
        return this.#backupPage(request)
      case 'lock':
        return this.#machine.locks.get(request.name) ?? null
      case 'renew':
        return this.#leases.renew(request.name, request.holder)
      case 'watch':
        return this.#watch(request, deadlineMs)
    }
  }

  #watch(
    { after, prefix, waitMs }: RequestTo<'watch'>,
    deadlineMs: number,
  ): Promise<CoordinationAnswers['watch']> {
    // This revision advances during the wait, so that no change is examined twice. The caller
    // continues from it.
    let seen = after
    const nextChanges = () => {
      const { isLast, items: changes } = this.#changesAfter(seen, prefix, PAGE_SIZE)
      seen = isLast
        ? Math.max(seen, this.#machine.revision)
        : (changes.at(-1) as KeyChange).revision
      return changes.length === 0 ? undefined : { changes, revision: seen }
    }
    const none = () => ({ changes: [], revision: seen })
    return this.#waiters.until(VALUES, nextChanges, none, this.#waitMs(waitMs, deadlineMs))
  }

  #listPage({ after, prefix }: RequestTo<'list'>): CoordinationAnswers['list'] {
    const { keyValues, revision } = this.#machine
    // Without `after`, `kv_list` returns all values in one answer.
    if (after === undefined) return { values: keyValues.list(prefix), revision, next: null }
    const { isLast, items: values } = keyValues.page(prefix, after, PAGE_SIZE)
    return { values, revision, next: nextAfter(values, isLast) }
  }

  #backupPage({ after, since }: RequestTo<'backup'>): CoordinationAnswers['backup'] {
    const { keyValues, revision } = this.#machine
    const { isLast, items } = keyValues.page('', after, PAGE_SIZE)
    const changes =
      isLast && since !== null ? this.#changesAfter(since, '', Number.POSITIVE_INFINITY).items : []
    return {
      next: nextAfter(items, isLast),
      revision,
      values: items.map(({ key, value }) => [key, value]),
      changes: changes.map(({ key, value }) => [key, value]),
    }
  }

  #changesAfter(revision: number, prefix: string, characters: number): Page<KeyChange> {
    const { keyValues } = this.#machine
    const changes = keyValues.changesAfter(revision, prefix, characters)
    if (changes !== undefined) return changes
    throw new HistoryGoneError(
      `changes after revision ${revision} are no longer kept, only those after ${keyValues.knownAfter}: read the keys again, and watch from then on`,
    )
  }

  // --- Locks ---

  async #acquire(
    request: RequestTo<'acquire'>,
    timeoutMs: number,
  ): Promise<CoordinationAnswers['acquire']> {
    const { holder, holders, info, leaseMs, name, waitMs } = request
    const { locks } = this.#machine
    const deadlineMs = this.#deadline(timeoutMs)
    if (locks.placeOf(name, holder) === undefined) {
      this.#meters?.requested(name, holder, request.origin)
      const result = await this.#commands
        .submit({ op: 'acquire', name, holder, holders, info, leaseMs }, timeoutMs)
        .finally(() => {
          if (locks.placeOf(name, holder) === undefined) this.#meters?.forget(name, holder)
        })
      if ('full' in result)
        throw new CoordinationInputError(
          `lock ${name} is refused: there are too many locks, or too many callers wait for it`,
        )
    } else {
      // A repeated request changes nothing and needs no log entry. It is enough to confirm that
      // this member is still the leader.
      await this.#group.readBarrier(timeoutMs)
    }
    // A repeated request renews the lease. If the lease has expired, the place is about to be
    // released, and the next request gets a new one.
    if (!this.#leases.renew(name, holder)) return { token: 0 }
    const token = await this.#waiters.until(
      placeKey(name, holder),
      () => this.#machine.locks.placeOf(name, holder)?.token || undefined,
      () => 0,
      this.#waitMs(waitMs, deadlineMs),
    )
    return { token }
  }

  /**
   * Releases a place whose lease was not renewed in time. The holder loses the lock on all members
   * once this command is committed.
   */
  #releaseExpired(name: string, holder: string): void {
    this.#log.info(`lease ended lock=${name} holder=${holder}`)
    this.#meters?.expired(name, holder)
    // If this fails, the lease expires again and the release is retried.
    this.#commands.submit({ op: 'release', name, holder }, RELEASE_MS).catch(() => {})
  }

  // --- Members ---

  /** @param node The node to transfer the leadership to, or null for the most up-to-date member. */
  #transferLeadership(node: string | null): boolean {
    const successor = this.#group.member.members.voters.find((id) => nodeOf(id) === node)
    return (node === null || successor !== undefined) && this.#group.transferLeadership(successor)
  }

  /**
   * Replaces a member that has come back with an empty storage and therefore a new id. The old id
   * is removed first. Then the new one is added as a learner, which becomes a voter once it has
   * caught up. Each call performs the next step.
   * @returns Whether the replacement is complete.
   */
  #replaceMember({ isEmpty, member, node }: RequestTo<'replace'>): boolean {
    const { learners, voters } = this.#group.member.members
    if (voters.includes(member)) return true
    if (!learners.includes(member) && !isEmpty)
      throw new CoordinationInputError(
        `${node} has the storage of another group: stop it, remove its storage, and start it again`,
      )
    const rest = voters.filter((id) => nodeOf(id) !== node)
    if (rest.length < voters.length) this.#group.changeMembers({ voters: rest, learners })
    else if (!learners.includes(member)) this.#group.changeMembers({ voters, learners: [member] })
    return false
  }

  #deadline(timeoutMs: number): number {
    return this.#env.clock.monotonic() + timeoutMs
  }

  /**
   * Returns how long a request may still wait, given that earlier steps may have used much of its
   * time.
   */
  #waitMs(wantedMs: number, deadlineMs: number): number {
    return Math.min(wantedMs, deadlineMs - this.#env.clock.monotonic() - ANSWER_MS)
  }
}

/**
 * Returns the last key of a page, after which the next page begins, or null if this is the last
 * page.
 */
function nextAfter(values: readonly KeyValue[], isLast: boolean): string | null {
  return isLast ? null : (values.at(-1)?.key ?? null)
}
