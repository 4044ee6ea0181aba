/** Lists the individual messages in this node's queues, for operators. */

import { errorKind, isErrorLike, REDACTED } from '../../../core/telemetry/index.ts'
import {
  type DeadLetterGroup,
  type MessageRow,
  PAYLOAD_SHOWN_MAX,
} from '../../../core/wire/index.ts'
import {
  errorOf,
  letterNotes,
  peekTagged,
  type Queue,
  queueSystem,
} from '../../../jobs/server/index.ts'
import type { QueueMessage, Tags } from '../../../jobs/wire/index.ts'
import type { DeadLetterPage } from '../../../observe/http-api/index.ts'
import type { RunningFabric } from '../../host/index.ts'

/** A query for messages. It is also sent between nodes, so it must be JSON-serialisable. */
export interface MessagesQuestion {
  readonly queue: string
  /** Selects the dead letters with this error. Null selects all. */
  readonly error: string | null
  /**
   * The {@link letterKey} of the last dead letter shown, or an empty string to start at the
   * beginning.
   */
  readonly after: string
  readonly limit: number
  readonly tags?: Tags | undefined
}

interface Candidate {
  readonly id: string
  readonly key: string
}

/** This is the highest limit that PostgreSQL takes as an integer. */
const TAGGED_MAX = 2 ** 31 - 1

export interface MessagePage {
  readonly rows: readonly MessageRow[]
  readonly total: number
}

/**
 * Returns the handlers that show a queue's messages. They require `mgmt_enabled`, and another
 * cluster must also be allowed to call the corresponding function.
 */
export function messageAnswers({ host, remote }: Pick<RunningFabric, 'host' | 'remote'>) {
  const { settings, systems } = host
  function queueOf(
    { queue }: MessagesQuestion,
    fun: string,
    askingCluster = settings.clusterId,
  ): Queue | undefined {
    if (!settings.mgmtEnabled) return undefined
    const refusal = remote.admission.requestRefusal(askingCluster, fun)
    return refusal === undefined ? systems.of(queueSystem).api?.get(queue) : undefined
  }

  const answers = {
    async messages(asked: MessagesQuestion, cluster?: string): Promise<MessagePage | undefined> {
      const queue = queueOf(asked, 'queue_peek', cluster)
      return queue && messagePage(queue, asked)
    },
    async deadLetters(
      asked: MessagesQuestion,
      cluster?: string,
    ): Promise<DeadLetterPage | undefined> {
      const queue = queueOf(asked, 'queue_dead_letters', cluster)
      return queue && deadLetterPage(queue, asked)
    },
  }
  // Nodes of 0.8.0 ask under these names if the question has tags.
  return { ...answers, taggedMessages: answers.messages, taggedLetters: answers.deadLetters }
}

async function deadLetterPage(
  queue: Queue,
  { after, error, limit, tags }: MessagesQuestion,
): Promise<DeadLetterPage> {
  const tagged = tags && new Set(await queue.operations.taggedLetters(tags, TAGGED_MAX))
  const groups = new Map<string, DeadLetterGroup>()
  // A queue can have millions of dead letters, so only the first candidates are kept.
  let later: Candidate[] = []
  let total = 0
  const first = (count: number) => later.sort((a, b) => (a.key < b.key ? -1 : 1)).slice(0, count)
  for await (const note of letterNotes(queue.operations, { awaitsKeys: error !== null })) {
    if (tagged?.has(note.id) === false) continue
    const form = REDACTED.text(note.error)
    const kind = errorKind(form)
    const count = (groups.get(kind)?.count ?? 0) + 1
    groups.set(kind, { error: form, count, last_at: note.diedAt })
    if (error !== null && !isErrorLike(note.error, error)) continue
    total++
    const key = letterKey(note.diedAt, note.id)
    if (key > after && later.push({ id: note.id, key }) > 2 * (limit + 1)) later = first(limit + 1)
  }
  const shown = first(limit)
  const letters = await queue.operations.lettersOf(shown.map(({ id }) => id))
  return {
    rows: letters.map((letter) => ({
      ...messageRow(letter.message, letter.attempts),
      error: errorOf(letter),
      reason: letter.reason,
      died_at: letter.died_at,
      consumers: letter.last_delivered_to,
    })),
    errors: [...groups.values()].sort((a, b) => b.count - a.count),
    total,
    next: shown.length < later.length ? (shown.at(-1)?.key ?? null) : null,
  }
}

/** Returns the first messages of a queue, in delivery order. */
async function messagePage(queue: Queue, { limit, tags }: MessagesQuestion): Promise<MessagePage> {
  const found = await (tags ? peekTagged(queue, tags, limit) : queue.peek(limit))
  return {
    rows: found.map((message) => messageRow(message, message.attempts)),
    total: tags ? found.length : queue.statistics().current_queue_size,
  }
}

function messageRow(message: QueueMessage, attempts: number): MessageRow {
  const { created_at, message_id, options, payload, topic } = message
  return {
    message_id,
    topic,
    sent_at: created_at,
    attempts,
    payload: payload.text.slice(0, PAYLOAD_SHOWN_MAX),
    is_cut: payload.text.length > PAYLOAD_SHOWN_MAX,
    headers: (options.headers ?? {}) as MessageRow['headers'],
  }
}

function letterKey(diedAt: number, id: string): string {
  return `${diedAt.toFixed(3).padStart(16, '0')} ${id}`
}
