/**
 * Records the claims that this node's queues have on their names, and where their messages are
 * being moved. The claims survive a restart if the node has storage.
 */
import type { Env } from '../../../../core/base/index.ts'
import { intactEntries, type NodeStorage } from '../../../../core/storage/index.ts'
import { DroppedClaims } from './dropped-claims.ts'
import {
  type Announced,
  APART,
  forcedMsOf,
  identityOf,
  type OwnershipMetadata,
} from './ownership.ts'
import { StorageHistory } from './storage-history.ts'

/** A claim in its stored form. */
interface OwnClaim {
  /** The claim's id, or {@link APART}. */
  readonly id: string
  /** The node to which the queue's messages are being moved. */
  readonly to?: string | undefined
  /** The nodes whose queues are being moved here, by their claims. */
  readonly from?: Readonly<Record<string, string>> | undefined
  /**
   * Set if the queue delivers even though the node of an older queue with its name is unreachable.
   */
  readonly isForced?: true
  /** See {@link OwnershipMetadata.replaces}. */
  readonly replaces?: string
  /** See {@link OwnershipMetadata.forced_ms}. */
  readonly forcedMs?: number
  /** The nodes that have set aside a copy of this queue, by the claims of the copies. */
  readonly copies?: Readonly<Record<string, string>>
  /** When the queue was deleted while its node was unreachable, in Unix milliseconds. */
  readonly deletedMs?: number
  /** Set while the queue is set aside or being imported: the node that took its name. */
  readonly owner?: string | undefined
  /** Set while the queue has an `owner`, if it comes from a clone of that node's disk. */
  readonly isClone?: true | undefined
}

/** The storage namespace for claims, keyed by queue name. */
const CLAIMS = 'queue.claims'
/** The namespace and key under which the storage keeps its own id. */
const STORAGE_ID = ['queue.storage', 'id'] as const
/** This key exists if the node has been linked to other nodes of its cluster. */
const HAD_SIBLINGS = ['queue.storage', 'had_siblings'] as const
/** Nodes that start together find each other within this time. */
const NEW_MS = 60_000

export class MergeClaims {
  readonly history = new StorageHistory()
  readonly dropped = new DroppedClaims()
  /** When this process has made each claim, in monotonic milliseconds. */
  readonly #claimedMs = new Map<string, number>()
  readonly #env: Pick<Env, 'clock' | 'log' | 'random'>
  /** Returns undefined if queues are kept only in memory. */
  readonly #storage: () => NodeStorage | undefined
  readonly #claims = new Map<string, OwnClaim>()
  #storageId: string | undefined
  #hadSiblings = false

  constructor(env: Pick<Env, 'clock' | 'log' | 'random'>, storage: () => NodeStorage | undefined) {
    this.#env = env
    this.#storage = storage
  }

  async restore(): Promise<void> {
    const keys = this.#storage()?.keys
    if (keys === undefined) return
    const { clock, log } = this.#env
    const entries = await intactEntries<OwnClaim>(
      keys,
      CLAIMS,
      clock.wall() * 1000,
      log.scope('queue.manager'),
    )
    for (const { key, value } of entries) this.#claims.set(key, value)
    this.#hadSiblings = (await keys.get(...HAD_SIBLINGS, clock.wall() * 1000)) !== undefined
    // A node whose disk is full still starts. It is then recognised by its claims alone.
    this.#storageId = await this.#storageIdIn(keys).catch(() => undefined)
    await this.history.open(keys, clock)
    await this.dropped.open(keys)
  }

  async #storageIdIn(keys: NodeStorage['keys']): Promise<string> {
    const { clock, random } = this.#env
    const stored = await keys.get(...STORAGE_ID, clock.wall() * 1000)
    if (stored !== undefined) return JSON.parse(stored) as string
    const id = random.ulid()
    await keys.put(...STORAGE_ID, JSON.stringify(id), null)
    return id
  }

  /** Whether another node may have stood in for this one while it was down. */
  get hadSiblings(): boolean {
    return this.#hadSiblings
  }

  noteSiblings(hasSiblings: boolean): void {
    if (hasSiblings === this.#hadSiblings) return
    this.#hadSiblings = hasSiblings
    const keys = this.#storage()?.keys
    const writing = hasSiblings
      ? keys?.put(...HAD_SIBLINGS, 'true', null)
      : keys?.remove(...HAD_SIBLINGS)
    // A failure only changes whether the next run waits for other nodes.
    writing?.catch(() => {})
  }

  /** The id of the node's storage, or null if it has none. */
  get storageId(): string | null | undefined {
    return this.#storage() === undefined ? null : this.#storageId
  }

  /**
   * Returns the id of a queue's claim, or undefined if the queue is separate or was stored
   * without a claim.
   */
  idOf(queue: string): string | undefined {
    const id = this.#claims.get(queue)?.id
    return id === APART ? undefined : id
  }

  /** Returns the stored claim of a queue, or undefined if the queue was stored without one. */
  of(queue: string): OwnClaim | undefined {
    return this.#claims.get(queue)
  }

  /**
   * Claims the name for the cluster. The queue becomes the cluster's queue unless another one is
   * older.
   */
  async claim(queue: string): Promise<void> {
    if (this.ownerOf(queue) !== undefined) return
    this.#claimedMs.set(queue, this.#env.clock.monotonic())
    await this.#set(queue, { id: this.#env.random.ulid() })
  }

  /** Whether the claim is so recent that another node may have made its own at the same time. */
  isNew(queue: string): boolean {
    const claimedMs = this.#claimedMs.get(queue)
    return claimedMs !== undefined && this.#env.clock.monotonic() - claimedMs < NEW_MS
  }

  /** Whether the claim comes from the storage, and not from this process. */
  isRestored(queue: string): boolean {
    return !this.#claimedMs.has(queue)
  }

  /** Returns the node for whose queue this one was set aside. */
  ownerOf(queue: string): string | undefined {
    return this.#claims.get(queue)?.owner
  }

  setOwner(queue: string, owner: string | undefined): void {
    const claim = this.#claims.get(queue)
    const isClone = owner === undefined ? undefined : claim?.isClone
    // If this write fails, the node decides again after its next start.
    if (claim !== undefined && claim.owner !== owner)
      this.#set(queue, { ...claim, owner, isClone }).catch(() => {})
  }

  /** Gives a cloned queue a claim of its own. From then on, it is an ordinary second queue. */
  noteCloned(queue: string, owner: string): void {
    // If this write fails, the node compares the disks again after its next start.
    this.#set(queue, { id: this.#env.random.ulid(), owner, isClone: true }).catch(() => {})
  }

  /** @param node The node that has set the copy aside, or undefined if it no longer counts. */
  setCopy(queue: string, source: string, node: string | undefined): void {
    const claim = this.#claims.get(queue)
    const { [source]: known, ...others } = claim?.copies ?? {}
    if (claim === undefined || known === node) return
    const copies = node === undefined ? others : { ...others, [source]: node }
    // If this write fails, the copy's node reports it again after the next start.
    this.#set(queue, { ...claim, copies }).catch(() => {})
  }

  /** Marks a new queue that has no claim as intentionally separate from those of other nodes. */
  noteMade(queue: string): void {
    // If this write fails, the queue counts as being of unknown origin after a restart.
    if (!this.#claims.has(queue)) this.#set(queue, { id: APART }).catch(() => {})
  }

  /** @param to The node to which the messages move, or undefined if they stay here. */
  async setTarget(queue: string, to: string | undefined): Promise<void> {
    const claim = this.#claims.get(queue)
    if (claim !== undefined) await this.#set(queue, { ...claim, to })
  }

  async setSources(queue: string, sources: ReadonlyMap<string, string>): Promise<void> {
    const claim = this.#claims.get(queue)
    const from = sources.size === 0 ? undefined : Object.fromEntries(sources)
    if (claim !== undefined) await this.#set(queue, { ...claim, from })
  }

  /** Makes a queue ignore the queues of unreachable nodes, until one of those nodes returns. */
  async ignoreAbsent(queue: string): Promise<void> {
    const claim = this.#claims.get(queue)
    if (claim !== undefined) await this.#set(queue, { ...claim, isForced: true })
  }

  /**
   * Like {@link ignoreAbsent}, at the request of an operator, which also raises the queue's rank.
   * @param replaced The absent queues that an operator has given up. Their jobs count as unknown.
   */
  async force(queue: string, replaced: readonly Announced[]): Promise<void> {
    const claim = this.#claims.get(queue)
    if (claim === undefined) return
    const replaces = replaced.length > 0 && { replaces: replaced.map(identityOf).join(' ') }
    // The queue must outrank those that it replaces, even if this node's clock is behind.
    const nowMs = Math.round(this.#env.clock.wall() * 1000)
    const forcedMs = Math.max(nowMs, ...replaced.map((one) => forcedMsOf(one) + 1))
    await this.#set(queue, { ...claim, isForced: true, forcedMs, ...replaces })
  }

  /**
   * Records that the queue was deleted while this node was unreachable. It stays separate until an
   * operator deletes or merges it.
   */
  async noteDeleted(queue: string, deletedMs: number): Promise<void> {
    await this.#set(queue, { id: APART, deletedMs })
  }

  /** Removes the claim of a queue that no longer exists. */
  async drop(queue: string): Promise<void> {
    const id = this.idOf(queue)
    if (id !== undefined) this.dropped.add(id, Math.round(this.#env.clock.wall() * 1000))
    this.#claimedMs.delete(queue)
    if (this.#claims.delete(queue)) await this.#storage()?.keys.remove(CLAIMS, queue)
  }

  /** Answers a node that has these claims, and may be a twin (see cloned-storage.ts). */
  historyFor(claims: readonly string[] = []): object {
    const dropped = claims
      .map((claim) => ({ claim, droppedMs: this.dropped.droppedMs(claim) }))
      .filter(({ droppedMs }) => droppedMs !== undefined)
    return { uses: this.history.uses, dropped }
  }

  announced(queue: string): OwnershipMetadata {
    const claim = this.#claims.get(queue)
    const target = claim?.to ?? this.ownerOf(queue)
    const use = this.history.uses.at(-1)
    return {
      ...(claim && { claim: claim.id }),
      merges: 'on_request',
      ...(target !== undefined && { moves_to: target }),
      ...(claim?.replaces !== undefined && { replaces: claim.replaces }),
      ...(claim?.forcedMs !== undefined && { forced_ms: String(claim.forcedMs) }),
      ...(this.#storage() && { stored: 'yes' as const }),
      ...(this.#storageId !== undefined && { storage_id: this.#storageId }),
      ...(use && { opened_ms: String(use.openedMs) }),
    }
  }

  async #set(queue: string, claim: OwnClaim): Promise<void> {
    this.#claims.set(queue, claim)
    await this.#storage()?.keys.put(CLAIMS, queue, JSON.stringify(claim), null)
  }
}
