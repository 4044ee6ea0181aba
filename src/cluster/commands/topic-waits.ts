/**
 * Waits for a message on a topic, or for the result that another request publishes on its progress
 * topic.
 */
import type { Env } from '../../core/base/index.ts'
import type { Exchange, Subscriber } from '../../core/pubsub/index.ts'
import type { Wait } from '../../core/rpc/index.ts'
import { nearestName } from '../../core/telemetry/index.ts'
import { type Message, RawJson, sliceAt, type WaitRequest } from '../../core/wire/index.ts'
import { conditionsText, shortcoming } from './conditions.ts'
import { progressTopic, type RequestEvent } from './request-topics.ts'

export interface TopicWaitDeps {
  readonly env: Env
  readonly exchange: Exchange
}

/** For this long after a request has ended, other requests can still wait for its result. */
const RESULT_SECONDS = 300
/**
 * The prefix of the node's internal topics. They are never suggested as the intended topic, because
 * there are too many of them.
 */
const OWN_TOPICS = 'mpreg.'
const TOPICS_SEEN_MAX = 1_000

export function waitForTopic(
  deps: TopicWaitDeps,
  { backlogSeconds, command, subject: pattern, where }: WaitRequest,
): Wait {
  const { clock } = deps.env
  let beganMs = 0
  let others = 0
  let last = ''
  let end = (): void => {}

  /**
   * Suggests a similarly named topic on which a message did arrive, in case the caller meant that
   * one.
   */
  function elsewhere(): string {
    const topics = new Set<string>()
    for (const { arrivedMs, message } of deps.exchange.backlog.from(0)) {
      if (arrivedMs >= beganMs && !message.topic.startsWith(OWN_TOPICS)) topics.add(message.topic)
      if (topics.size === TOPICS_SEEN_MAX) break
    }
    const nearest = nearestName(pattern, [...topics])
    return nearest === undefined ? '' : `, but one on ${nearest}`
  }

  return {
    command,
    what: `a message on ${pattern}${conditionsText(where)}`,
    begin() {
      beganMs = clock.monotonic()
      const { promise, resolve } = Promise.withResolvers<RawJson>()
      end = listen(deps, pattern, backlogSeconds, (message) => {
        const payload = sliceAt(message.text, ['payload']) ?? 'null'
        const lacks = shortcoming(payload, where)
        if (lacks === undefined) return resolve(new RawJson(payload))
        others++
        last = lacks
      })
      return promise.finally(() => end())
    },
    seen() {
      if (others === 0) return `none${elsewhere()}`
      return others === 1 ? `one with ${last}` : `${others} others, the last with ${last}`
    },
    end() {
      end()
      return undefined
    },
  }
}

export function waitForRequest(deps: TopicWaitDeps, { command, subject: id }: WaitRequest): Wait {
  let last: RequestEvent | undefined
  let end = (): void => {}
  return {
    command,
    what: `the result of request ${id}`,
    begin() {
      const { promise, reject, resolve } = Promise.withResolvers<RawJson>()
      end = listen(deps, progressTopic(id), RESULT_SECONDS, ({ text }) => {
        last = JSON.parse(sliceAt(text, ['payload']) ?? '{}') as RequestEvent
        if (last.stage === 'request_completed')
          resolve(new RawJson(sliceAt(text, ['payload', 'intermediate_result']) ?? 'null'))
        else if (last.stage === 'request_failed')
          reject(new Error(`request ${id} failed: ${last.error_message}`))
      })
      return promise.finally(() => end())
    },
    seen: () =>
      last === undefined
        ? 'nothing of it: no request of this id has run here lately'
        : `it at ${last.progress_percentage} %${last.current_step === null ? '' : `, ${last.current_step}`}`,
    end() {
      end()
      return undefined
    },
  }
}

/**
 * Subscribes to a topic pattern.
 * @returns A function that unsubscribes.
 * @throws {Error} If the pattern cannot be subscribed to.
 */
function listen(
  { env: { clock, random }, exchange }: TopicWaitDeps,
  pattern: string,
  backlogSeconds: number,
  receive: (message: Message) => void,
): () => void {
  const owner: Subscriber = { label: 'a command that waits', deliver: receive }
  const subscription = {
    subscriptionId: random.ulid(),
    patterns: [{ pattern, exact: !/[*#]/.test(pattern) }],
    subscriber: owner.label,
    createdAt: clock.wall(),
    getBacklog: backlogSeconds > 0,
    backlogSeconds,
  }
  const outcome = exchange.subscribe(owner, subscription)
  if (!outcome.ok) throw new Error(outcome.error)
  if (backlogSeconds > 0)
    for (const message of exchange.backlogFor(owner, subscription)) receive(message)
  return () => void exchange.removeOwner(owner)
}
