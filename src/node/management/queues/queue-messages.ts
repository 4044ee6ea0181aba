/** Messages of a queue of this node, one by one, for operators. */
import type { DeadLetterPage } from '../../../http-api/index.ts'
import { errorOf, type Queue, queueSystem } from '../../../systems/queue/index.ts'
import { errorKind } from '../../../telemetry/index.ts'
import {
  type DeadLetterGroup,
  type MessageRow,
  PAYLOAD_SHOWN_MAX,
  type QueueMessage,
} from '../../../wire/index.ts'
import type { RunningFabric } from '../../wiring/running-fabric.ts'

/** Questions of other nodes have it too, so it consists of JSON. */
export interface MessagesQuestion {
  readonly queue: string
  /** Dead letters with this error; null: with any. */
  readonly error: string | null
  /** The {@link letterKey} of the last one shown; empty: from the first on. */
  readonly after: string
  readonly limit: number
}

export interface MessagePage {
  readonly rows: readonly MessageRow[]
  readonly total: number
}

/**
 * What is in a queue is shown where operators may change it, and to other clusters if they may call
 * the function that shows it.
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

  return {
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
}

async function deadLetterPage(
  queue: Queue,
  { after, error, limit }: MessagesQuestion,
): Promise<DeadLetterPage> {
  const all = await queue.operations.letters()
  const kinds = Map.groupBy(all, (letter) => errorKind(letter.error))
  const wanted = (error === null ? all : (kinds.get(errorKind(error)) ?? []))
    .map(({ diedAt, id }) => ({ id, key: letterKey(diedAt, id) }))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
  const start = wanted.findIndex(({ key }) => key > after)
  const shown = start < 0 ? [] : wanted.slice(start, start + limit)
  const letters = await queue.operations.lettersOf(shown.map(({ id }) => id))
  return {
    rows: letters.map((letter) => ({
      ...messageRow(letter.message, letter.attempts),
      error: errorOf(letter),
      reason: letter.reason,
      died_at: letter.died_at,
      consumers: letter.last_delivered_to,
    })),
    errors: groupsOf(kinds.values()),
    total: wanted.length,
    next: start + shown.length < wanted.length ? (shown.at(-1)?.key ?? null) : null,
  }
}

/** The first ones, in the order of delivery. */
async function messagePage(
  queue: Queue,
  { limit }: Pick<MessagesQuestion, 'limit'>,
): Promise<MessagePage> {
  const found = await queue.peek(limit)
  return {
    rows: found.map((message) => messageRow(message, message.attempts)),
    total: queue.statistics().current_queue_size,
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

function groupsOf(
  kinds: Iterable<readonly { readonly error: string; readonly diedAt: number }[]>,
): DeadLetterGroup[] {
  return [...kinds]
    .map((alike) => ({
      error: alike.at(-1)?.error ?? '',
      count: alike.length,
      last_at: alike.at(-1)?.diedAt ?? null,
    }))
    .sort((a, b) => b.count - a.count)
}
