/**
 * Presence for the application that embeds a node. It has the same methods as a client, but needs
 * no connection.
 */

import type { NodePresence } from '../../../cluster/presence/index.ts'
import {
  type Env,
  type Member,
  MemberList,
  type OptionRules,
  optionProblem,
  optionRules,
  type PresenceEvent,
  type PresenceReport,
  type PresenceWatch,
} from '../../../core/base/index.ts'
import {
  checkedMemberData,
  encodeJson,
  encodePresenceReport,
  errorLine,
  InvalidOptionError,
  parseJson,
} from '../../../core/wire/index.ts'
import type { Joining } from './in-process-subscriptions.ts'

export interface OwnSubscribeOptions {
  /**
   * Makes the subscription a member of its topics, which must not contain wildcards. Watchers
   * receive this value, which can be any JSON of up to 1,024 bytes.
   */
  readonly presence?: unknown
}

const RULES: OptionRules<OwnSubscribeOptions> = { presence: optionRules.anything }
const KEY_BYTES = 16

/**
 * Returns undefined if the options do not ask for presence.
 * @throws {InvalidOptionError} If an option is invalid.
 * @throws {EncodingError} If the presence value cannot be encoded as JSON.
 */
export function joiningOf(
  { random }: Env,
  presence: NodePresence,
  options: OwnSubscribeOptions,
): Joining | undefined {
  const problem = optionProblem('subscribe', options, RULES)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  if (options.presence === undefined) return undefined
  const text = encodeJson(options.presence)
  try {
    const member = {
      key: random.bytes(KEY_BYTES).join(),
      identity: null,
      data: checkedMemberData(text),
    }
    return { member, admit: (subscription) => presence.admit(subscription) }
  } catch (error) {
    throw new InvalidOptionError(errorLine(error), { cause: error })
  }
}

/**
 * Watches a topic's members from within the process. Errors and rejections from `receive` are
 * logged.
 * @throws {SubscriptionError} If the watch is refused.
 */
export async function watchInProcess<T>(
  { log }: Env,
  presence: NodePresence,
  topic: string,
  receive: (event: PresenceEvent<T>) => unknown,
): Promise<PresenceWatch<T>> {
  if (typeof receive !== 'function')
    throw new InvalidOptionError(`the receiver of events must be a function, got ${typeof receive}`)
  async function emit(event: PresenceEvent<T>): Promise<void> {
    try {
      await receive(event)
    } catch (error) {
      log.scope('pubsub').error(`the presence watcher for ${topic} failed`, error)
    }
  }
  const list = new MemberList<T>(emit)
  const begun = Promise.withResolvers<void>()
  const end = presence.watch(topic, (report) => {
    // The application may subscribe or watch inside `receive`, so the callback is deferred until
    // the change is complete.
    void Promise.resolve().then(() => {
      list.apply(parseJson(encodePresenceReport(report).text) as PresenceReport<Member<T>>)
      begun.resolve()
    })
  })
  await begun.promise
  return {
    get members() {
      return list.members
    },
    async unsubscribe() {
      list.close()
      end()
    },
  }
}
