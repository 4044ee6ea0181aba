/**
 * Nodes notify one another with `LISTEN` and `NOTIFY` when a queue has something for waiting
 * consumers. Notifications only shorten the wait, because every node also polls its queues. That is
 * enough for a node whose connection is being replaced, or that cannot listen through its pooler.
 */
import type { PoolClient } from 'pg'

export interface WakesDeps {
  /** The id of this run of this node. */
  readonly owner: string
  /** How long a check waits for its answer. */
  readonly checkMs?: number
  /** Returns undefined if connections have no session that could listen. */
  connect(): Promise<PoolClient | undefined>
  notify(channel: string, texts: readonly string[]): Promise<unknown>
}

export type Wakes = ReturnType<typeof createWakes>

/** The notification channel. Each payload contains the sender's id, followed by queue numbers. */
const CHANNEL = 'mpreg_wake'
/**
 * The minimum time between two notifications. They are throttled because the server sends each one
 * to every node.
 */
const INTERVAL_MS = 20
/**
 * A notification's payload must be shorter than 8,000 bytes.
 * https://www.postgresql.org/docs/current/sql-notify.html
 */
const QUEUES_AT_ONCE = 500
/**
 * A firewall can drop a connection without telling either end. Such a connection stays silent and
 * never reports an error, so only an unanswered check reveals it.
 */
const CHECK_MS = 5_000

export function createWakes({ checkMs = CHECK_MS, connect, notify, owner }: WakesDeps) {
  const listeners = new Set<(queue: number) => void>()
  const due = new Set<number>()
  let client: PoolClient | undefined
  let connecting: Promise<void> | undefined
  let timer: NodeJS.Timeout | undefined
  let isAlone = true
  let isChecking = false
  let isClosed = false

  function send(): void {
    timer = undefined
    if (due.size === 0 || isClosed) return
    const queues = [...due]
    due.clear()
    timer = setTimeout(send, INTERVAL_MS)
    const texts: string[] = []
    for (let start = 0; start < queues.length; start += QUEUES_AT_ONCE)
      texts.push([owner, ...queues.slice(start, start + QUEUES_AT_ONCE)].join(' '))
    notify(CHANNEL, texts).catch(() => {})
  }

  function onNotification(text: string): void {
    const [from, ...queues] = text.split(' ')
    if (from === owner) return
    for (const queue of queues) for (const listener of listeners) listener(Number(queue))
  }

  function drop(broken: PoolClient): void {
    if (client !== broken) return
    client = undefined
    broken.release(true)
  }

  /**
   * Starts listening, unless this node already is. If a heartbeat and a check call this at the same
   * time, they share one connection. Rejects if connecting or `LISTEN` fails.
   */
  async function listen(): Promise<void> {
    if (client !== undefined || isClosed) return
    connecting ??= open().finally(() => {
      connecting = undefined
    })
    await connecting
  }

  async function open(): Promise<void> {
    const made = await connect()
    if (made === undefined) return
    client = made
    made.on('error', () => drop(made))
    made.on('end', () => drop(made))
    made.on('notification', ({ payload = '' }) => onNotification(payload))
    try {
      await made.query(`LISTEN ${CHANNEL}`)
    } catch (error) {
      drop(made)
      throw error
    }
    if (isClosed) drop(made)
  }

  return {
    listen,
    /** Stops listening to a server that is no longer in use. The next heartbeat listens again. */
    disconnect(): void {
      if (client !== undefined) drop(client)
    },
    /**
     * Probes the listening connection, and replaces it if the server does not answer. Never
     * rejects.
     */
    async check(): Promise<void> {
      const checked = client
      if (checked === undefined || isChecking) return
      isChecking = true
      try {
        await checked.query({ text: 'SELECT 1', query_timeout: checkMs })
      } catch {
        drop(checked)
        // If this fails, the next heartbeat starts listening again.
        await listen().catch(() => {})
      } finally {
        isChecking = false
      }
    },
    /** Notifies the other nodes about a queue. Nothing is sent while there are no other nodes. */
    wake(queue: number): void {
      if (isAlone) return
      due.add(queue)
      if (timer === undefined) send()
    },
    onWake: (listener: (queue: number) => void): void => void listeners.add(listener),
    /** Records how many nodes use the database, including this one. */
    setNodeCount(nodes: number): void {
      isAlone = nodes <= 1
    },
    close(): void {
      isClosed = true
      clearTimeout(timer)
      if (client !== undefined) drop(client)
    },
  }
}
