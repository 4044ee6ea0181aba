/**
 * Handles publish, subscribe and presence on one connection. It processes their frames in order and
 * sends the notifications.
 */

import type { UserErrors } from '../../../cluster/users/index.ts'
import type { OthersBacklog, Subscriber } from '../../../core/pubsub/index.ts'
import { type Caller, knownIdentity, knownUser } from '../../../core/rpc/index.ts'
import type { WorkOrigin } from '../../../core/telemetry/index.ts'
import {
  CLOSE_POLICY_VIOLATION,
  type Connection,
  SlowConsumerError,
} from '../../../core/transport/index.ts'
import {
  BATCH_LIMIT_BYTES,
  decodePresenceJoin,
  decodePresenceWatch,
  decodePublish,
  decodePublishBatch,
  decodeSubscribe,
  decodeUnsubscribe,
  encodeAck,
  encodeBacklogNotice,
  encodeBatchAck,
  encodeNotification,
  errorLine,
  type Frame,
  type Message,
  notificationTail,
  offeringBatches,
  type QueueRefusal,
  type RefusedRow,
  type Subscription,
} from '../../../core/wire/index.ts'
import { GapReporter } from './gap-reporter.ts'
import { Notifier } from './notifier.ts'
import { Replay } from './replay.ts'
import type { SessionDeps } from './session-deps.ts'

/** The session that holds the subscriptions. */
interface Owner extends Subscriber {
  readonly connection: Connection
  readonly caller: Caller
  readonly origin: WorkOrigin | undefined
  readonly bufferedBytes: number
}

/**
 * The session's methods for replying. They count and rate-limit errors across all of the session's
 * frames.
 */
interface Answers {
  send(text: string): void
  /** Answers a frame that could not be processed. */
  refuse(frame: Frame, error: unknown): void
  reasonOf(error: unknown): string
  /** Set only if the client is one of the application's users. */
  readonly userErrors: UserErrors | undefined
}

/**
 * A replay pauses while more than this is buffered in the connection. The value is far below the
 * slow consumer limit.
 */
const REPLAY_BUFFER_BYTES = 256 * 1024
const REPLAY_PAUSE_MS = 5

export class TopicSession {
  /**
   * The reason why this side closed the connection, for cases in which the connection itself does
   * not know it.
   */
  closeError: SlowConsumerError | undefined
  readonly #owner: Owner
  readonly #deps: SessionDeps
  readonly #answers: Answers
  readonly #notifier: Notifier
  /** The running replays, keyed by subscription id. An idle connection keeps no empty map. */
  #replays: Map<string, Replay> | undefined
  /** The reporters of the subscriptions that asked for one, keyed by subscription id. */
  #reporters: Map<string, GapReporter> | undefined

  constructor(owner: Owner, deps: SessionDeps, answers: Answers) {
    this.#owner = owner
    this.#deps = deps
    this.#answers = answers
    this.#notifier = new Notifier(owner.connection, deps.records, (id) =>
      this.#reporters?.get(id)?.report('dropped'),
    )
  }

  /** The total length of the live messages that are queued behind replays. */
  get heldCharacters(): number {
    let characters = 0
    for (const { liveCharacters } of this.#replays?.values() ?? []) characters += liveCharacters
    return characters
  }

  publish(frame: Frame, text: string): void {
    const { records } = this.#deps
    const { publications } = this.#deps.topics
    records.counters.publish++
    try {
      const { message, u } = decodePublish(frame, text)
      const ack = encodeAck(u, true, null)
      const answer = this.#agreesToBatches(frame) ? offeringBatches(ack) : ack
      publications.publish(message, this.#owner, (_, routed) => {
        if (routed === undefined) return this.#answers.send(answer)
        void routed.then((why) =>
          this.#answers.send(why === undefined ? answer : encodeAck(u, false, this.#textOf(why))),
        )
      })
    } catch (error) {
      this.#answers.refuse(frame, error)
    }
  }

  publishBatch(frame: Frame, text: string): void {
    const { records } = this.#deps
    const { publications } = this.#deps.topics
    try {
      const { messages, u } = decodePublishBatch(frame, text)
      const refused: RefusedRow[] = []
      records.counters.publish += messages.length
      const routed: Promise<unknown>[] = []
      publications.publishBatch(
        messages,
        this.#owner,
        (index, error) => refused.push([index, this.#answers.reasonOf(error)]),
        (index, outcome) =>
          routed.push(outcome.then((why) => why && refused.push([index, this.#textOf(why)]))),
      )
      const acknowledge = (): void => this.#answers.send(encodeBatchAck(u, refused))
      if (routed.length === 0) acknowledge()
      else void Promise.all(routed).then(acknowledge)
    } catch (error) {
      this.#answers.refuse(frame, error)
    }
  }

  /** A user does not get the reason, which names a queue and can quote its storage. */
  #textOf({ text }: QueueRefusal): string {
    return this.#answers.userErrors === undefined ? text : 'the message could not be stored'
  }

  /**
   * Whether the frame asks for batches, and the largest batch fits within the message size limit.
   */
  #agreesToBatches(frame: Frame): boolean {
    return frame.batches === true && this.#deps.settings.clientMessageBytesMax >= BATCH_LIMIT_BYTES
  }

  subscribe(frame: Frame, text: string): void {
    const { fabric, records, visibility } = this.#deps
    const { exchange } = this.#deps.topics
    records.counters.subscribe++
    try {
      const { u, subscription } =
        frame.role === 'presence-join'
          ? decodePresenceJoin(
              frame,
              text,
              knownIdentity(this.#owner.caller),
              knownUser(this.#owner.caller)?.id,
            )
          : decodeSubscribe(frame)
      const outcome = exchange.subscribe(this.#owner, subscription, () => {
        visibility.rights?.demandSubscribe(this.#owner.caller, subscription.patterns)
        fabric.presence.admit(subscription)
      })
      records.subscribed(outcome.ok)
      const program = this.#owner.origin?.program
      if (!outcome.ok) {
        const reason = outcome.isLimit ? 'limit' : 'invalid'
        records.admissions?.refused('subscriptions', program, reason, outcome.error)
        this.#answers.send(encodeAck(u, false, outcome.error))
        return
      }
      records.admissions?.admitted('subscriptions', program)
      this.#notifier.takesBatches ||= this.#agreesToBatches(frame)
      const reporter = this.#startReporter(subscription, frame.cursor)
      this.#acknowledge(u, reporter?.subscription ?? subscription, reporter)
    } catch (error) {
      this.#answers.refuse(frame, error)
    }
  }

  /** Acknowledges a new subscription, and replays its backlog. */
  #acknowledge(u: string, subscription: Subscription, reporter: GapReporter | undefined): void {
    const { fabric, topics } = this.#deps
    const { backlogSeconds, getBacklog, patterns } = subscription
    const missed = getBacklog ? topics.exchange.backlogFor(this.#owner, subscription) : []
    const ownLosses = reporter && fabric.backlog.losses(patterns, backlogSeconds)
    const replay = this.#holdBack(subscription, missed)
    const begin = (others?: OthersBacklog): void => {
      if (others !== undefined) replay.addMissed(others.messages)
      reporter?.beforeReplay([ownLosses, ...(others ?? fabric.backlog.unasked()).losses])
      this.#continueReplay(replay)
    }
    const acknowledge = (): void => {
      this.#answers.send(encodeAck(u, true, null))
      const others = fabric.backlog.ask(subscription)
      if (others === undefined) begin()
      else void others.then(begin)
    }
    // The client's next publication may go to another node, which must know the subscription
    // before it is acknowledged. Live messages are held back until then.
    const synced = fabric.synced()
    if (synced === undefined) acknowledge()
    else void synced.then(acknowledge)
  }

  #startReporter(subscription: Subscription, cursor: unknown): GapReporter | undefined {
    const { env, fabric } = this.#deps
    const id = subscription.subscriptionId
    this.#stopReporter(id)
    if (typeof cursor !== 'string' || !subscription.getBacklog) return undefined
    const reporter = new GapReporter(env, fabric.backlog, { cursor, subscription }, (notice) =>
      this.#answers.send(encodeBacklogNotice(id, notice)),
    )
    this.#reporters ??= new Map()
    this.#reporters.set(id, reporter)
    return reporter
  }

  #stopReporter(subscriptionId: string): void {
    this.#reporters?.get(subscriptionId)?.stop()
    this.#reporters?.delete(subscriptionId)
  }

  /** Called when the connection has ended. */
  closed(): void {
    for (const id of this.#reporters?.keys() ?? []) this.#stopReporter(id)
  }

  /** The acknowledgement is sent after the first report, which lists all members. */
  watchPresence(frame: Frame): void {
    const { fabric, records, visibility } = this.#deps
    records.counters.subscribe++
    try {
      const { subscription_id: id, topic, u } = decodePresenceWatch(frame)
      visibility.rights?.demandSubscribe(this.#owner.caller, [{ pattern: topic, exact: true }])
      const tail = notificationTail(id)
      let isFirst = true
      fabric.presence.watchFor(this.#owner, id, topic, (report) => {
        this.#deps.topics.batches.flush()
        try {
          this.#owner.connection.send(encodeNotification(report, tail, 'live'))
          if (isFirst) this.#answers.send(encodeAck(u, true, null))
        } catch (error) {
          // A watch must not miss any change, so it ends here. A client that reconnects asks for
          // the full member list, and then learns why it cannot have it.
          fabric.presence.unwatch(this.#owner, id)
          const why = `the members of ${topic} do not fit into one message: ${errorLine(error)}`
          if (isFirst) this.#answers.send(encodeAck(u, false, why))
          else
            this.#owner.connection.close(
              CLOSE_POLICY_VIOLATION,
              'a change of presence is too large',
            )
        }
        isFirst = false
      })
      records.admissions?.admitted('subscriptions', this.#owner.origin?.program)
    } catch (error) {
      this.#answers.refuse(frame, error)
    }
  }

  unsubscribe(frame: Frame): void {
    const { records } = this.#deps
    records.counters.unsubscribe++
    try {
      const { u, subscriptionId } = decodeUnsubscribe(frame)
      records.subscribed(this.end(subscriptionId, (known) => encodeAck(u, known, null)))
    } catch (error) {
      this.#answers.refuse(frame, error)
    }
  }

  /**
   * Ends a subscription or a presence watch. Returns false if the connection holds none with this
   * id.
   * @param notice Builds the frame that tells the client.
   */
  end(subscriptionId: string, notice: (known: boolean) => string): boolean {
    const { fabric, topics } = this.#deps
    const known =
      topics.exchange.unsubscribe(this.#owner, subscriptionId) ||
      fabric.presence.unwatch(this.#owner, subscriptionId)
    this.#endReplay(subscriptionId)
    this.#stopReporter(subscriptionId)
    this.#answers.send(notice(known))
    this.#notifier.forget(subscriptionId)
    return known
  }

  deliver(given: Message, subscription: Subscription): void {
    const message = this.#answers.userErrors?.message(given) ?? given
    const replay = this.#replays?.get(subscription.subscriptionId)
    if (replay === undefined) {
      this.#deps.topics.batches.add(this.#notifier, message, subscription)
      return
    }
    if (replay.addLive(message, this.#deps.settings.sendBufferBytesMax)) return
    this.closeError ??= new SlowConsumerError(
      this.#owner.bufferedBytes,
      'too slow for the backlog it asked for',
    )
    this.#owner.connection.close(1013, this.closeError.message)
  }

  /**
   * From now on, the subscription's live messages are held back until its missed messages have been
   * sent.
   */
  #holdBack(subscription: Subscription, missed: Message[]): Replay {
    const replay = new Replay(subscription, missed)
    this.#replays ??= new Map()
    this.#replays.set(subscription.subscriptionId, replay)
    return replay
  }

  /** Sends missed messages as fast as the connection accepts them. */
  #continueReplay(replay: Replay): void {
    const { subscription } = replay
    // The subscription has ended, or was replaced by another with the same id.
    if (this.#replays?.get(subscription.subscriptionId) !== replay) return
    this.#deps.topics.batches.flush()
    while (!replay.isDone) {
      if (!this.#owner.connection.isOpen) return
      if (this.#owner.connection.bufferedBytes > REPLAY_BUFFER_BYTES) {
        this.#deps.env.timers.after(REPLAY_PAUSE_MS, () => this.#continueReplay(replay))
        return
      }
      const { message, origin } = replay.next()
      const shown = this.#answers.userErrors?.message(message) ?? message
      this.#notifier.send(shown, subscription, origin)
    }
    this.#endReplay(subscription.subscriptionId)
    this.#reporters?.get(subscription.subscriptionId)?.afterReplay()
  }

  #endReplay(subscriptionId: string): void {
    this.#replays?.delete(subscriptionId)
    if (this.#replays?.size === 0) this.#replays = undefined
  }
}
