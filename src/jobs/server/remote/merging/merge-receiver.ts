/**
 * Takes over what another node sends of its queue. queue-transfer.ts is the other side.
 *
 * The receiving node stores the number of each message in the same transaction as the message.
 * After a crash of either node, messages are therefore sent again but accepted only once.
 */
import type { FabricHost } from '../../../../cluster/contract/index.ts'
import { KeyedMutex, type LogScope } from '../../../../core/base/index.ts'
import { encodeJson, errorLine, RawJson } from '../../../../core/wire/index.ts'
import { EVENTS_QUEUE, type QueueMessage } from '../../../wire/index.ts'
import type { LineMember } from '../../events/lane-lines.ts'
import { JobMovingError } from '../../front/jobs/job-errors.ts'
import type { MessageTransfer } from '../../front/message-transfer.ts'
import type { Queue } from '../../front/queue.ts'
import type { MergeSources } from './merge-sources.ts'
import type { MergeStops } from './merge-stops.ts'
import type { MoveAnswer, MovedMessage, MoveRequest, QueueTransferDeps } from './queue-transfer.ts'
import type { SetAsideJobs } from './set-aside-jobs.ts'
import type { TransferredMessages } from './transferred-messages.ts'

interface MergeReceiverDeps
  extends Pick<QueueTransferDeps, 'claims' | 'env' | 'laneLines' | 'queues'> {
  readonly fabric: Pick<FabricHost, 'synced'>
  readonly asideJobs: SetAsideJobs
  readonly sources: MergeSources
  readonly stops: MergeStops
  readonly taken: TransferredMessages
}

export class MergeReceiver {
  readonly #deps: MergeReceiverDeps
  readonly #log: LogScope
  readonly #turns = new KeyedMutex()

  constructor(deps: MergeReceiverDeps) {
    this.#deps = deps
    this.#log = deps.env.log.scope('queue.manager')
  }

  /**
   * Handles a request from the node of another queue with the same name. Requests from one source
   * queue are handled one at a time.
   */
  serve(request: MoveRequest, payloads: readonly unknown[]): Promise<MoveAnswer> {
    return this.#turns.run(request.source, async () => {
      try {
        return await this.#answer(request, payloads)
      } catch (error) {
        if (!(error instanceof JobMovingError)) throw error
        this.#log.debug(`queue merge waits name=${request.queue} ${errorLine(error)}`)
        return 'busy'
      }
    })
  }

  async #answer(request: MoveRequest, payloads: readonly unknown[]): Promise<MoveAnswer> {
    const { asideJobs, claims, queues, sources, stops, taken } = this.#deps
    const { queue: name, source } = request
    const queue = queues.get(name)
    if (request.kind === 'end') {
      if (queue !== undefined) stops.release(queue, source)
      sources.end(name, source)
      asideJobs.forget(name, source)
      await taken.forget(source)
      return 'done'
    }
    if (request.kind === 'messages') {
      const known = await taken.of(source)
      // Even a known message follows pieces of its run, which must not stay half arrived.
      queue?.moves?.keepDisplaced(aliveIn(request.messages, payloads), source)
      // Confirm known messages even if they have since left this node, so that they are not
      // transferred twice.
      if (request.messages.every(({ number }) => known.has(number))) return 'done'
    }
    const moves = queues.get(name)?.moves
    if (queue === undefined || moves === undefined) return 'no_queue'
    if (moves.isLeaving || claims.idOf(name) === undefined) return 'not_here'
    if (request.kind === 'messages') {
      await this.#take(queue, moves, source, request.messages, payloads)
      return 'done'
    }
    if (request.kind === 'keys') {
      await moves.takeOverKeys(request.keys)
      await this.#extendLines(request.line_members)
      return 'done'
    }
    if (request.kind === 'jobs') {
      const { jobs, running, staged = [] } = request
      stops.renew(queue, source)
      await moves.takeOverJobs([...staged, ...jobs], source)
      if (running !== undefined) stops.outcomesArrived(queue, source, running)
      return 'done'
    }
    return this.#begin(queue, request)
  }

  async #begin(queue: Queue, request: MoveRequest & { readonly kind: 'begin' }): Promise<'done'> {
    const { fabric, queues, sources, stops } = this.#deps
    const { queue: name, source } = request
    if (request.requires_encryption) queues.update(name, () => ({ require_encryption: true }))
    stops.expect(queue, source)
    await sources.begin(name, source, request.node)
    if (request.is_update) {
      for (const { pattern } of request.sources.routes) queues.unroute(name, pattern)
      for (const schedule of request.sources.schedules) queues.unschedule(name, schedule.name)
    }
    queues.addSources(name, request.sources)
    // The other queue drops its topic routes after this reply, so publishers must know by then that
    // this queue has them.
    await fabric.synced()
    if (request.is_paused) await queue.pause()
    if (!request.is_update) this.#log.info(`queue merged name=${name} from=${request.node}`)
    return 'done'
  }

  /** Two sources may have lines of the same lane, so they take turns. */
  async #extendLines(members: readonly LineMember[] = []): Promise<void> {
    for (const member of members)
      await this.#turns.run(EVENTS_QUEUE, async () => this.#deps.laneLines?.().add(member))
  }

  async #take(
    queue: Queue,
    moves: MessageTransfer,
    source: string,
    messages: readonly MovedMessage[],
    payloads: readonly unknown[],
  ): Promise<void> {
    const { taken } = this.#deps
    const known = await taken.of(source)
    const arriving = messages.flatMap(({ letter, message, number, was_tried: wasTried }, index) => {
      if (known.has(number)) return []
      return [{ letter, message: withPayload(message, payloads[index]), number, wasTried }]
    })
    const alive = arriving.filter(({ letter }) => letter === undefined)
    const numbers = alive.map(({ number }) => number)
    const tried = alive.flatMap(({ message, wasTried }) => (wasTried ? message.message_id : []))
    const store = (write: () => Promise<void>, stored: readonly number[]): Promise<void> =>
      queue.together(() => taken.note(source, stored, write()))
    const all = alive.map(({ message }) => message)
    await store(() => moves.takeOver(all, new Set(tried)), numbers)
    for (const { letter, message, number } of arriving)
      if (letter !== undefined)
        await store(() => moves.takeOverLetter({ ...letter, message }), [number])
  }
}

function* aliveIn(
  messages: readonly MovedMessage[],
  payloads: readonly unknown[],
): Generator<QueueMessage> {
  for (const [index, { letter, message }] of messages.entries())
    if (letter === undefined) yield withPayload(message, payloads[index])
}

function withPayload(message: MovedMessage['message'], given: unknown): QueueMessage {
  return { ...message, payload: given instanceof RawJson ? given : new RawJson(encodeJson(given)) }
}
