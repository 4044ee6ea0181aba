/**
 * Tells other nodes what this one has committed, so that their consumers and their callers of
 * `result()` need not wait for the next poll. A lost wake-up therefore costs only time.
 *
 * The news travels over the fabric's links. `NOTIFY` is the fallback for nodes that have no link.
 * It takes one lock for the whole server until its transaction commits, so it is always a statement
 * of its own.
 */

import type { Query } from '../../../core/storage/postgres/query.ts'
import type { QueueNewsPayload } from '../../wire/index.ts'
import { DeliveryShares } from './delivery-shares.ts'

/** `added` means that messages were added to a queue, and that nothing else has changed. */
export type WakeCause = 'added' | 'any'
export type Completion = QueueNewsPayload['completed'][number]

export interface WakeLinks {
  /** The ids of the runs of the linked nodes that have introduced themselves. */
  owners(): readonly string[]
  /** Returns the ids of the runs to which it could send the news. */
  send(owners: readonly string[], news: QueueNewsPayload): readonly string[]
}

export interface WakeListener {
  woken(queue: number, cause: WakeCause): void
  completed(completion: Completion): void
  /** Called when the queue has a blocked job that no node knows yet. */
  blocked?(queue: number): void
}

/** The package's public types reach this file, and must not need the types of the driver. */
interface ListeningClient {
  on(event: 'notification', listener: (message: { readonly payload?: string }) => void): unknown
  query(text: string): Promise<unknown>
}

/** The notification channel. Each payload contains the sender's id, followed by queue numbers. */
export const CHANNEL = 'mpreg_wake'
/** The sender's id of every client that has only the database. */
export const CLIENT = 'client'
/** A client sends this in place of its id if it has left a blocked job to the nodes. */
export const CLIENT_BLOCKED = 'client-blocked'
/**
 * The minimum time between two notifications. They are throttled because the server sends each one
 * to every node.
 */
const INTERVAL_MS = 20
/**
 * Every node that is woken may fetch in vain, so each further linked node adds this much to the
 * time between two frames, up to the interval of notifications.
 */
const MS_PER_LINK = 2
/**
 * A notification's payload must be shorter than 8,000 bytes.
 * https://www.postgresql.org/docs/current/sql-notify.html
 */
const QUEUES_AT_ONCE = 500
/** All linked nodes get each result, so those that wait for a larger one read it themselves. */
const RESULT_CHARACTERS_MAX = 1_000
const COMPLETIONS_MAX = 500

export class Wakes {
  /** The id of this run of this node. */
  readonly owner: string
  links: WakeLinks | undefined
  /** Receives the id of the run of a linked node that cannot write its heartbeat. */
  onCutOff: (owner: string) => void = () => {}
  readonly shares = new DeliveryShares((delivered) => {
    const owners = this.links?.owners().filter((owner) => this.#others.has(owner)) ?? []
    const news = { owner: this.owner, added: [], changed: [], completed: [], delivered }
    if (owners.length > 0) this.links?.send(owners, news)
  })
  readonly #query: Query
  readonly #listeners = new Set<WakeListener>()
  /** The ids of the runs of the other live nodes. */
  #others = new Set<string>()
  /** The news that has not been sent over the links yet. */
  #causes = new Map<number, WakeCause>()
  #completed: Completion[] = []
  #isSending = false
  /** The queues for the next notification. */
  readonly #unnotified = new Set<number>()
  #notifyTimer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(owner: string, query: Query) {
    this.owner = owner
    this.#query = query
  }

  /** If this fails, the connection is broken, and its successor listens. */
  listenOn(client: ListeningClient): void {
    client.on('notification', ({ payload = '' }) => this.#notified(payload))
    client.query(`LISTEN ${CHANNEL}`).catch(() => {})
  }

  listen(listener: WakeListener): void {
    this.#listeners.add(listener)
  }

  wake(queue: number, cause: WakeCause = 'any'): void {
    if (this.#causes.get(queue) !== 'any') this.#causes.set(queue, cause)
    this.#sendSoon()
  }

  completed(completion: Completion): void {
    const [queue, , , result] = completion
    if (result.length > RESULT_CHARACTERS_MAX || this.#completed.length >= COMPLETIONS_MAX)
      return this.wake(queue)
    this.#completed.push(completion)
    this.#sendSoon()
  }

  /** Whether this node may deliver a new message itself, without offering it to the others. */
  mayKeep(queue: number): boolean {
    return this.#others.size === 0 || this.shares.mayKeep(queue, this.#others)
  }

  /** Tells the linked nodes that this one lives, although it cannot reach the database. */
  sayCutOff(): void {
    const news = { owner: this.owner, added: [], changed: [], completed: [], cut_off: true }
    this.links?.send(this.links.owners(), news)
  }

  /** Takes the news of a linked node. Results count only if it is known to use this database. */
  receive(news: QueueNewsPayload): void {
    const { added, changed, completed, cut_off: isCutOff, delivered, owner } = news
    if (isCutOff === true) this.onCutOff(owner)
    const isKnown = this.#others.has(owner)
    if (isKnown && delivered !== undefined) this.shares.receive(owner, delivered)
    for (const listener of this.#listeners) {
      if (isKnown) for (const completion of completed) listener.completed(completion)
      for (const queue of added) listener.woken(queue, 'added')
      for (const queue of isKnown ? changed : withQueuesOf(completed, changed))
        listener.woken(queue, 'any')
    }
  }

  /**
   * Records which other nodes use the database. A node that finds company announces itself, because
   * the others would not know of it until their next heartbeat.
   */
  setOthers(owners: readonly string[]): void {
    if (this.#others.size === 0 && owners.length > 0) void this.notify([this.owner])
    this.#others = new Set(owners)
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#notifyTimer)
  }

  /** The news of one turn of the event loop shares a frame. */
  #sendSoon(): void {
    if (this.#isSending) return
    this.#isSending = true
    process.nextTick(() => this.#send())
  }

  #send(): void {
    const [causes, completed] = [this.#causes, this.#completed]
    this.#isSending = false
    if (this.#isClosed || causes.size + completed.length === 0) return
    this.#causes = new Map()
    this.#completed = []
    const queuesOf = (cause: WakeCause) => [...causes.keys()].filter((q) => causes.get(q) === cause)
    const news = {
      owner: this.owner,
      added: queuesOf('added'),
      changed: queuesOf('any'),
      completed,
    }
    const reached = this.#sendOverLinks(news)
    if (reached < this.#others.size) {
      for (const queue of withQueuesOf(completed, [...causes.keys()])) this.#unnotified.add(queue)
      if (this.#notifyTimer === undefined) this.#notifyQueues()
    }
    if (reached <= 1) return
    this.#isSending = true
    setTimeout(() => this.#send(), Math.min(INTERVAL_MS, MS_PER_LINK * (reached - 1))).unref()
  }

  /** Returns how many of the other live nodes were reached. */
  #sendOverLinks(news: QueueNewsPayload): number {
    const { links } = this
    if (links === undefined) return 0
    const { known = [], unknown = [] } = Object.groupBy(links.owners(), (owner) =>
      this.#others.has(owner) ? 'known' : 'unknown',
    )
    // Such a node has just started, or it uses another database and must not see the results.
    if (unknown.length > 0)
      links.send(unknown, {
        ...news,
        changed: withQueuesOf(news.completed, news.changed),
        completed: [],
      })
    return known.length === 0 ? 0 : links.send(known, news).length
  }

  #notifyQueues(): void {
    this.#notifyTimer = undefined
    if (this.#unnotified.size === 0 || this.#isClosed) return
    const queues = [...this.#unnotified]
    this.#unnotified.clear()
    this.#notifyTimer = setTimeout(() => this.#notifyQueues(), INTERVAL_MS)
    const texts: string[] = []
    for (let start = 0; start < queues.length; start += QUEUES_AT_ONCE)
      texts.push([this.owner, ...queues.slice(start, start + QUEUES_AT_ONCE)].join(' '))
    void this.notify(texts)
  }

  /** Never rejects. */
  protected async notify(texts: readonly string[]): Promise<void> {
    const sql = 'SELECT pg_notify($1, text) FROM unnest($2::text[]) AS text'
    await this.#query(sql, [CHANNEL, texts]).catch(() => {})
  }

  #notified(text: string): void {
    const [from = '', ...queues] = text.split(' ')
    if (from === this.owner) return
    if (from !== CLIENT && from !== CLIENT_BLOCKED) this.#others.add(from)
    for (const queue of queues.map(Number))
      for (const listener of this.#listeners)
        if (from === CLIENT_BLOCKED) listener.blocked?.(queue)
        else listener.woken(queue, 'any')
  }
}

function withQueuesOf(completed: readonly Completion[], queues: readonly number[]): number[] {
  return [...new Set([...queues, ...completed.map(([queue]) => queue)])]
}
