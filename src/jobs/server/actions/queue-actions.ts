/** The operator actions for queues, as entries in the table of actions. */
import { Type } from 'typebox'
import { type ActionSubject, actionsOn } from '../../../cluster/contract/index.ts'
import { counted, KeyedMutex } from '../../../core/base/index.ts'
import { isErrorLike } from '../../../core/telemetry/index.ts'
import { MpregError } from '../../../core/wire/index.ts'
import {
  QUEUE_OPERATIONS,
  type QueueConfig,
  type QueueOperation,
  type QueueOperationName,
} from '../../wire/index.ts'
import { REPEAT_WINDOW_MS } from '../front/idempotent-sends.ts'
import { letterNotes } from '../front/message-operations.ts'
import type { Queue } from '../front/queue.ts'
import { withOperatorExpiry } from '../registry/declared-expiry.ts'
import {
  changesBetween,
  changesText,
  isUnchanged,
  updatedConfig,
} from '../registry/option-changes.ts'
import {
  contentsOf,
  deletionPreview,
  nounOf,
  purgePreview,
  removedWork,
} from '../service/removed-work.ts'
import type { QueueApi } from '../serving/queue-api.ts'
import { markOf, moveDeadLetters, moveWaiting } from './move-messages.ts'

/** The queue, or the thing to change in it, does not exist. */
export class NothingToChangeError extends MpregError {
  override readonly name = 'NothingToChangeError'
  readonly code = 'nothing_to_change'
}

const IDS_MAX = 10_000
/**
 * How long a resumed move waits for its target queue. A restarted node learns about other nodes'
 * queues as it links to them, and they may be starting too. After this time, the target would no
 * longer recognise the messages that it already has.
 */
const TARGET_MS = REPEAT_WINDOW_MS

const ids = (what: string) =>
  Type.Array(Type.String(), { description: `Ids of ${what}`, minItems: 1, maxItems: IDS_MAX })
const letters = {
  message_ids: Type.Optional(ids('dead letters; default: all')),
  error: Type.Optional(
    Type.String({
      description: 'Only those with this error, ignoring any ids and addresses in its text',
    }),
  ),
}

interface Letters {
  readonly message_ids?: readonly string[]
  readonly error?: string
  /** The suffix that the ids of the dead letters must have. */
  readonly moved?: string
}

export const queueSubject: ActionSubject<QueueApi> = {
  announcedBy: (catalog, cluster, name) =>
    catalog.queues(name, cluster).map(({ node_id }) => node_id),
  partOf(queues, name, nodeId) {
    const queue = queues.get(name)
    // A queue whose messages are moving to another node counts as part of that node's queue.
    if (queue === undefined || queue.moves?.isLeaving === true) return undefined
    return queue.shared?.id ?? nodeId
  },
}

const action = actionsOn<QueueApi>('queue')

/** Returns what an action shares with the function and the command of the same operation. */
function sameAs(fun: QueueOperationName) {
  const { done = '', permission, undoneBy }: QueueOperation = QUEUE_OPERATIONS[fun]
  return {
    name: fun.slice('queue_'.length),
    done,
    permission: permission as 'operate' | 'administer',
    ...(undoneBy !== undefined && { undoneBy }),
  }
}

export const queueActions = [
  action({
    ...sameAs('queue_redrive'),
    title: 'Send back',
    description:
      'Send dead letters back to their queue: all, selected ones, or those with a given error',
    input: letters,
    privateInputs: ['error'],
    async preview(queues, { input, name }) {
      const found = await lettersOf(queueOf(queues, name), input)
      return `${messages(found.length)} ${found.length === 1 ? 'goes' : 'go'} back to ${name}`
    },
    async run(queues, { at, input, isResumed, name }) {
      const queue = queueOf(queues, name)
      const { left, redriven } = await turns.run(queue, async () => {
        const found = await lettersOf(queue, input, at, isResumed)
        const redriven = await queue.operations.redrive(found)
        return { redriven, left: found.length - redriven }
      })
      return {
        summary: `${messages(redriven)} went back to ${name}${left > 0 ? `; ${left} stay, as it is full` : ''}`,
        details: { messages: redriven, left },
      }
    },
  }),
  action({
    name: 'delete-dead-letters',
    title: 'Delete dead letters',
    description: 'Permanently delete dead letters: all, selected ones, or those with a given error',
    done: 'relieved of dead letters',
    permission: 'operate',
    confirm: true,
    input: letters,
    privateInputs: ['error'],
    async preview(queues, { input, name }) {
      const found = await lettersOf(queueOf(queues, name), input)
      return `${counted(found.length, 'dead letter')} of ${name} ${found.length === 1 ? 'is' : 'are'} deleted`
    },
    async run(queues, { at, input, isResumed, name }) {
      const queue = queueOf(queues, name)
      const removed = await turns.run(queue, async () =>
        queue.operations.removeLetters(await lettersOf(queue, input, at, isResumed)),
      )
      return {
        summary: `${counted(removed, 'dead letter')} of ${name} ${removed === 1 ? 'was' : 'were'} deleted`,
        details: { messages: removed },
      }
    },
  }),
  action({
    ...sameAs('queue_pause'),
    title: 'Pause',
    description: 'Pause delivery from a queue. The queue still accepts messages',
    offeredWhen: { member: 'paused', values: [false] },
    preview(queues, { name }) {
      const waiting = waitingIn(queueOf(queues, name))
      return `${name} delivers nothing until it is resumed: ${messages(waiting)} ${waiting === 1 ? 'waits' : 'wait'}`
    },
    run: (queues, { name }) => setPaused(queueOf(queues, name), true),
  }),
  action({
    ...sameAs('queue_resume'),
    title: 'Resume',
    description: 'Let a paused queue deliver again',
    offeredWhen: { member: 'paused', values: [true] },
    preview(queues, { name }) {
      const waiting = waitingIn(queueOf(queues, name))
      return `${name} delivers again: ${messages(waiting)} ${waiting === 1 ? 'waits' : 'wait'}`
    },
    run: (queues, { name }) => setPaused(queueOf(queues, name), false),
  }),
  action({
    ...sameAs('queue_update'),
    title: 'Change an option',
    description: 'Change one option of a queue. Its messages are kept',
    input: {
      option: Type.String({ description: 'Name of the option, such as max_size', minLength: 1 }),
      value: Type.String({
        description: 'The new value, such as 50000, true or null',
        minLength: 1,
      }),
    },
    preview(queues, { input, name }) {
      const { config } = queueOf(queues, name)
      const changes = changesBetween(config, updatedConfig(name, optionIn(input), config))
      return isUnchanged(changes)
        ? `${name} has that value already`
        : `${name} changes ${changesText(changes)}`
    },
    async run(queues, { input, name }) {
      const changes = await queues.registry.update(queueOf(queues, name).name, (now) =>
        withOperatorExpiry(optionIn(input), now),
      )
      const change = changes?.[input.option as keyof QueueConfig]
      if (changes === undefined || change === undefined)
        return { status: 'unchanged' as const, summary: `queue ${name} has that value already` }
      return {
        summary: `queue ${name} was updated (${changesText(changes)})`,
        undo: { action: 'update', name, input: { ...input, value: JSON.stringify(change.from) } },
      }
    },
  }),
  action({
    name: 'move',
    privateInputs: ['error'],
    title: 'Move messages',
    description:
      'Move waiting messages or dead letters to another queue, which may be on another node',
    done: 'relieved of messages',
    permission: 'operate',
    input: {
      to: Type.String({
        description: 'Name of the other queue, of the same cluster',
        minLength: 1,
        'x-subject': 'queue',
      }),
      dead_letters: Type.Optional(
        Type.Boolean({
          default: false,
          description: 'Dead letters instead of waiting messages',
        }),
      ),
      message_ids: Type.Optional(ids('the messages; default: all')),
      error: Type.Optional(Type.String({ description: 'Only dead letters with this error' })),
      moved: Type.Optional(
        Type.String({
          description: 'Only messages whose ids have this suffix, which were moved here together',
        }),
      ),
      as_dead_letters: Type.Optional(
        Type.Boolean({
          default: false,
          description:
            'Messages that were dead letters before they were moved here become dead letters again',
        }),
      ),
    },
    async preview(queues, { input, name }) {
      const queue = queueOf(queues, name)
      await checkTarget(queues, name, input.to, 0)
      // Give no count, because counting these messages would take as long as moving them.
      if (input.moved !== undefined && !input.dead_letters)
        return `the messages that came to ${name} together go to ${input.to}, unless consumers have them by then`
      const found = input.dead_letters
        ? (await lettersOf(queue, input)).length
        : (input.message_ids?.length ?? waitingIn(queue) - queue.delayedCount)
      return `${messages(found)} ${found === 1 ? 'goes' : 'go'} from ${name} to ${input.to}`
    },
    async run(queues, { at, id, input, isResumed, name }) {
      const queue = queueOf(queues, name)
      const { as_dead_letters: isRevived = false, dead_letters: isDead = false, to } = input
      const { message_ids: wanted, moved: idEnd = '' } = input
      await checkTarget(queues, name, to, isResumed ? TARGET_MS : 0)
      const move = { queues, from: queue, to, at, id }
      const moved = isDead
        ? await turns.run(queue, async () =>
            moveDeadLetters(move, await lettersOf(queue, input, at, isResumed)),
          )
        : await moveWaiting(move, { ids: wanted, idEnd }, isRevived)
      const { messages: number, problem } = moved
      if (isDead && number === 0 && problem === undefined && !isResumed)
        throw new NothingToChangeError(
          `another node is already moving these dead letters of ${name}`,
        )
      const rest = problem === undefined ? '' : `; the others stay: ${problem}`
      return {
        summary: `${messages(number)} went from ${name} to ${to}${rest}`,
        details: { messages: number },
        undo:
          number === 0
            ? null
            : {
                action: 'move',
                name: to,
                input: {
                  to: name,
                  moved: markOf(move),
                  ...(isDead && { as_dead_letters: true }),
                  ...(isRevived && { dead_letters: true }),
                },
              },
      }
    },
  }),
  action({
    name: 'delete-messages',
    title: 'Delete messages',
    description: 'Permanently delete waiting messages',
    done: 'relieved of messages',
    permission: 'operate',
    confirm: true,
    input: { message_ids: ids('the messages') },
    preview: (queues, { input, name }) =>
      `At most ${counted(input.message_ids.length, nounOf(name))} of ${queueOf(queues, name).name} ${input.message_ids.length === 1 ? 'is' : 'are'} deleted. An id is skipped unless its message is waiting by then`,
    async run(queues, { input, name }) {
      const removed = await queueOf(queues, name).operations.removeWaiting(input.message_ids)
      return {
        summary: `${counted(removed, nounOf(name))} of ${name} ${removed === 1 ? 'was' : 'were'} deleted`,
        details: { messages: removed },
      }
    },
  }),
  action({
    ...sameAs('queue_purge'),
    title: 'Purge',
    description:
      'Delete all that waits in a queue: messages, jobs, open runs and pending events. In-flight messages and dead letters are kept',
    confirm: true,
    preview: (queues, { name }) => purgePreview(queueOf(queues, name)),
    async run(queues, { at, isResumed, name }) {
      const queue = queueOf(queues, name)
      // A purge returns the number of its records, which is not that of the runs or events in them.
      const isPlain = nounOf(name) === 'message'
      const work = isPlain ? undefined : await removedWork(queue, { withInFlight: false })
      const purged = await queue.purge(isResumed ? at : undefined)
      const { isOne, text } = work ?? { text: messages(purged), isOne: purged === 1 }
      return {
        summary: `${text} of ${name} ${isOne ? 'was' : 'were'} deleted`,
        details: { messages: purged },
      }
    },
  }),
  action({
    ...sameAs('queue_delete'),
    title: 'Delete queue',
    description: 'Delete a queue with all its messages, jobs, runs, dead letters and schedules',
    confirm: true,
    preview: (queues, { name }) => deletionPreview(queueOf(queues, name)),
    async run(queues, { isResumed, name }) {
      const isThere = queues.get(name) !== undefined
      if (!isThere && isResumed) return {}
      const queue = queueOf(queues, name)
      const contents = await contentsOf(queue)
      const { dead_letters: dead, current_queue_size: waiting } = queue.statistics()
      await queues.registry.remove(name)
      return {
        summary: `queue ${name} was deleted with ${contents}`,
        details: { messages: waiting, dead_letters: dead },
      }
    },
  }),
]

/** A value that is not JSON, such as `priority`, is taken as text. */
function optionIn({ option, value }: { option: string; value: string }): Partial<QueueConfig> {
  try {
    return { [option]: JSON.parse(value) }
  } catch {
    return { [option]: value }
  }
}

/** @throws {NothingToChangeError} If this node does not have the queue. */
export function queueOf(queues: QueueApi, name: string): Queue {
  const queue = queues.get(name)
  if (queue === undefined) throw new NothingToChangeError(`there is no queue ${name} here any more`)
  return queue
}

/**
 * @param waitMs How long to wait for an unknown target queue to be announced.
 * @throws {NothingToChangeError} If the target does not exist, or is the source queue.
 */
async function checkTarget(
  queues: QueueApi,
  name: string,
  to: string,
  waitMs: number,
): Promise<void> {
  if (to === name) throw new NothingToChangeError(`the messages are already in ${name}`)
  if (!(await queues.anywhere.isKnown(to, waitMs)))
    throw new NothingToChangeError(
      `there is no queue ${to}: create it first with mpreg queue declare ${to}`,
    )
}

/**
 * Actions on the dead letters of a queue run one after another: two moves at once would deliver
 * each letter twice.
 */
const turns = new KeyedMutex<Queue>()

/**
 * Returns the ids of the dead letters that an operation applies to.
 * @param at When the operation was requested, in Unix seconds.
 * @param isResumed Whether the operation resumes after a restart. Some dead letters may then
 *   already be gone, and newer ones are not included.
 * @throws {NothingToChangeError} If a new operation matches no dead letters.
 */
async function lettersOf(
  queue: Queue,
  { error, message_ids: wanted, moved: idEnd = '' }: Letters,
  at = Number.POSITIVE_INFINITY,
  isResumed = false,
): Promise<string[]> {
  const chosen = wanted && new Set(wanted)
  const found: string[] = []
  for await (const letter of letterNotes(queue.operations, { awaitsKeys: error !== undefined })) {
    const isMeant =
      chosen?.has(letter.id) !== false &&
      letter.id.endsWith(idEnd) &&
      (error === undefined || isErrorLike(letter.error, error)) &&
      (chosen !== undefined || !isResumed || letter.diedAt <= at)
    if (isMeant) found.push(letter.id)
  }
  if (found.length > 0 || isResumed) return found
  // The refusal goes into the audit log, so it does not repeat a text that may name a customer.
  const which = error === undefined ? '' : ' with that error'
  throw new NothingToChangeError(
    chosen === undefined
      ? `${queue.name} has no dead letters${which}`
      : `${queue.name} has none of these dead letters${which} any more`,
  )
}

async function setPaused(queue: Queue, isPaused: boolean) {
  await queue.shared?.refresh()
  // `isPaused` is also true on a drained node, where no operator has paused the queue.
  const wasPaused = queue.moves?.isPaused ?? queue.isPaused
  if (wasPaused === isPaused) {
    const summary = `queue ${queue.name} ${isPaused ? 'is paused' : 'delivers'} already`
    return { status: 'unchanged' as const, summary }
  }
  await (isPaused ? queue.pause() : queue.resume())
  return {}
}

function waitingIn(queue: Queue): number {
  return queue.statistics().current_queue_size
}

function messages(number: number): string {
  return counted(number, 'message')
}
