/**
 * The claims that queues of this node have to their names, and where their messages are being
 * moved. They outlive the node if it has storage.
 */
import type { Env } from '../../../base/index.ts'
import { intactEntries, type NodeStorage } from '../../../storage/index.ts'
import { APART, type OwnershipMetadata } from './ownership.ts'

/** As it is stored. */
interface OwnClaim {
  /** Or {@link APART}. */
  readonly id: string
  /** The node that gets the messages of the queue. */
  readonly to?: string | undefined
  /** The queue serves its consumers although the node of an older one is away. */
  readonly isForced?: true
  /** See {@link OwnershipMetadata.replaces}. */
  readonly replaces?: string
  /** When the queue was deleted while its node was away, Unix ms. */
  readonly deletedMs?: number
}

/** Keys of the storage: claims by name of their queue. */
const CLAIMS = 'queue.claims'
/** The key of the storage under which its own id is kept. */
const STORAGE_ID = ['queue.storage', 'id'] as const
/** This key exists if the node has been linked to other nodes of its cluster. */
const HAD_SIBLINGS = ['queue.storage', 'had_siblings'] as const

export class Claims {
  readonly #env: Pick<Env, 'clock' | 'log' | 'random'>
  /** Undefined: queues are in memory only. */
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

  /** Null if the node has no storage. */
  get storageId(): string | null | undefined {
    return this.#storage() === undefined ? null : this.#storageId
  }

  /** Undefined: the queue is apart, or made by an older release. */
  idOf(queue: string): string | undefined {
    const id = this.#claims.get(queue)?.id
    return id === APART ? undefined : id
  }

  /** Whether the queue belongs to this node alone, whatever other nodes have. */
  isApart(queue: string): boolean {
    return this.#claims.get(queue)?.id === APART
  }

  /** What is stored of a queue; undefined: it was made by an older release. */
  of(queue: string): OwnClaim | undefined {
    return this.#claims.get(queue)
  }

  /** The queue is that of the cluster, unless another one is older. */
  async claim(queue: string): Promise<void> {
    await this.#set(queue, { id: this.#env.random.ulid() })
  }

  /** A queue without a claim was made: on purpose, whatever other nodes have. */
  noteMade(queue: string): void {
    // If that cannot be stored, the queue is one of unknown origin after a restart.
    if (!this.#claims.has(queue)) this.#set(queue, { id: APART }).catch(() => {})
  }

  /** @param to undefined: its messages stay here */
  async setTarget(queue: string, to: string | undefined): Promise<void> {
    const claim = this.#claims.get(queue)
    if (claim !== undefined) await this.#set(queue, { ...claim, to })
  }

  /**
   * Queues whose nodes are away do not count, until one is back.
   * @param replaced the absent queues that an operator has given up. Their jobs count as unknown
   */
  async force(queue: string, replaced: readonly string[] = []): Promise<void> {
    const claim = this.#claims.get(queue)
    if (claim === undefined) return
    const replaces = replaced.length > 0 && { replaces: replaced.join(' ') }
    await this.#set(queue, { ...claim, isForced: true, ...replaces })
  }

  /**
   * The queue was deleted while this node was away: it stays apart until an operator deletes or
   * merges it.
   */
  async noteDeleted(queue: string, deletedMs: number): Promise<void> {
    await this.#set(queue, { id: APART, deletedMs })
  }

  /** The queue has ended. */
  async drop(queue: string): Promise<void> {
    if (this.#claims.delete(queue)) await this.#storage()?.keys.remove(CLAIMS, queue)
  }

  announced(queue: string): OwnershipMetadata {
    const claim = this.#claims.get(queue)
    return {
      ...(claim && { claim: claim.id }),
      ...(claim?.to !== undefined && { moves_to: claim.to }),
      ...(claim?.replaces !== undefined && { replaces: claim.replaces }),
      ...(this.#storage() && { stored: 'yes' as const }),
      ...(this.#storageId !== undefined && { storage_id: this.#storageId }),
    }
  }

  async #set(queue: string, claim: OwnClaim): Promise<void> {
    this.#claims.set(queue, claim)
    await this.#storage()?.keys.put(CLAIMS, queue, JSON.stringify(claim), null)
  }
}
