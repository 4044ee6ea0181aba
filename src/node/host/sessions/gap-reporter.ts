/**
 * Tells one subscriber when messages may be missing, and gives it the cursors with which it
 * resumes.
 *
 * A cursor travels behind the messages that it covers, so it is also right for a client that lags,
 * was frozen or lost its connection during a replay. It holds a time and the instance of this node.
 * If that instance answers the next replay, it knows of every node that was lost in between.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { Losses, SharedBacklog } from '../../../core/pubsub/index.ts'
import type { BacklogNotice, Gap, Subscription } from '../../../core/wire/index.ts'

/** A cursor lies this much further back, to allow for clock skew and for messages in flight. */
const MARGIN_MS = 5_000
const CHECKPOINT_MS = 10_000

const MESSAGES: Readonly<Record<Gap['reason'], string>> = {
  dropped: 'a node has dropped messages because of their number, size or age',
  node_changed: 'a node has stopped, restarted, joined or lost its link',
  unanswered: 'the backlog of a node could not be checked',
}

type Cluster = Pick<SharedBacklog, 'instance' | 'links'>

export class GapReporter {
  /** The subscription, with a backlog that reaches back at least to the client's cursor. */
  readonly subscription: Subscription
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #cluster: Cluster
  readonly #send: (notice: BacklogNotice) => void
  /** The instance that served the subscriber before its reconnect. */
  readonly #previous: string | undefined
  /** Where the replay begins, in monotonic milliseconds. */
  readonly #fromMs: number
  readonly #stopWatching: Cancel
  #checkpointMs: number
  #cancelCheckpoint: Cancel | undefined

  constructor(
    env: Pick<Env, 'clock' | 'timers'>,
    cluster: Cluster,
    { cursor, subscription }: { readonly cursor: string; readonly subscription: Subscription },
    send: (notice: BacklogNotice) => void,
  ) {
    this.#env = env
    this.#cluster = cluster
    this.#send = send
    const [, from, previous] = /^(\d{1,12}\.\d{3}) (\w{26})$/.exec(cursor) ?? []
    const missedSeconds = from === undefined ? 0 : env.clock.wall() - Number(from)
    const backlogSeconds = Math.max(subscription.backlogSeconds, missedSeconds)
    this.subscription = { ...subscription, backlogSeconds }
    this.#previous = previous
    this.#fromMs = env.clock.monotonic() - backlogSeconds * 1000
    this.#checkpointMs = env.clock.monotonic()
    this.#stopWatching = cluster.links.watch((reason) => this.report(reason))
    if (previous === undefined) send({ cursor: this.#cursor(this.#fromMs) })
  }

  /** @param losses The losses of each node of the cluster, or undefined where they are unknown. */
  beforeReplay(losses: readonly (Losses | undefined)[]): void {
    const known = losses.filter((one) => one !== undefined)
    const isWitnessed =
      this.#previous === undefined || known.some(({ instance }) => instance === this.#previous)
    const dropped = [...new Set(known.flatMap((one) => one.dropped))]
    if (!isWitnessed || known.some((one) => one.lost_node)) this.report('node_changed')
    else if (known.length < losses.length) this.report('unanswered')
    else if (dropped.length > 0) this.report('dropped', { unless_seen: dropped })
  }

  afterReplay(): void {
    this.#send({ cursor: this.#cursor(this.#resumeMs()) })
    this.#scheduleCheckpoint()
  }

  report(reason: Gap['reason'], more?: BacklogNotice): void {
    this.#send({ gap: { reason, message: MESSAGES[reason] }, ...more })
  }

  stop(): void {
    this.#stopWatching()
    this.#cancelCheckpoint?.()
  }

  #scheduleCheckpoint(): void {
    this.#cancelCheckpoint = this.#env.timers.after(CHECKPOINT_MS, () => {
      this.#scheduleCheckpoint()
      const resumeMs = this.#resumeMs()
      // The client would forget the ids before the last checkpoint, which a replay can still
      // repeat.
      if (resumeMs < this.#checkpointMs) return
      this.#checkpointMs = this.#env.clock.monotonic()
      this.#send({ cursor: this.#cursor(resumeMs), checkpoint: true })
    })
  }

  /** Returns where the next replay has to begin, which is not before this one. */
  #resumeMs(): number {
    return Math.max(this.#fromMs, this.#cluster.links.completeUntilMs - MARGIN_MS)
  }

  #cursor(atMs: number): string {
    const { clock } = this.#env
    const from = clock.wall() - (clock.monotonic() - atMs) / 1000
    return `${Math.max(0, from).toFixed(3)} ${this.#cluster.instance}`
  }
}
