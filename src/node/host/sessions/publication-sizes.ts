/** Refuses publications that are too large to reach their subscribers. */
import { isNotExported } from '../../../core/base/index.ts'
import type { LinkLimit, PathLimits, TopicExchange } from '../../../core/pubsub/index.ts'
import { type Caller, knownUser } from '../../../core/rpc/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import { MESSAGE_BYTES_MAX, MessageTooLargeError } from '../../../core/transport/index.ts'
import { type Message, orRaise, type QueueRefusal } from '../../../core/wire/index.ts'

/** Why a publication is not confirmed. `error` is set if it is known to be too large. */
export interface SizeRefusal extends QueueRefusal {
  readonly error?: MessageTooLargeError
}

type SizeSettings = Pick<Settings, 'clientMessageBytesMax' | 'peerMessageBytesMax'>

/** A message of fewer characters fits every link that can carry the node's own frames. */
const UNCHECKED_CHARACTERS = 1_024
/**
 * Up to this size, a message that fits the narrowest known link needs no look at its own links. A
 * larger one does, because a link to a Python node can fall back to a limit above this size.
 */
const SMALL_BYTES = 512 * 1_024
/** The room for the routing headers and the trace context of a copy. */
const ENVELOPE_BYTES = 2_048
/** The most that `withKeptTrace` adds to the headers of a message. */
const KEPT_TRACE_BYTES = 128

export class PublicationSizes {
  readonly #settings: SizeSettings
  readonly #exchange: Pick<TopicExchange, 'subscribersOf'>
  /** Undefined until the node has joined the fabric. */
  #limits: PathLimits | undefined

  constructor(settings: SizeSettings, exchange: Pick<TopicExchange, 'subscribersOf'>) {
    this.#settings = settings
    this.#exchange = exchange
  }

  join(limits: PathLimits): void {
    this.#limits = limits
  }

  /** @throws {MessageTooLargeError} If this node's connections or a needed link cannot carry it. */
  demand(message: Message, caller?: Caller): void {
    const { text, topic } = message
    if (text.length - addedBytes(message) < UNCHECKED_CHARACTERS) return
    const { clientMessageBytesMax, peerMessageBytesMax } = this.#settings
    const lowestBytes = this.#limits?.lowestBytes ?? peerMessageBytesMax
    if (fits(message, Math.min(lowestBytes, peerMessageBytesMax, SMALL_BYTES))) return
    const limit = this.#limits?.ofFirstHops(topic) ?? {
      bytesMax: Math.max(clientMessageBytesMax, peerMessageBytesMax),
      node: undefined,
    }
    // No setting of the node raises the size of what a client accepts.
    const isForClient =
      limit.bytesMax > MESSAGE_BYTES_MAX &&
      this.#exchange.subscribersOf(topic).some((one) => 'connection' in one)
    const lowest = isForClient ? { bytesMax: MESSAGE_BYTES_MAX, node: undefined } : limit
    if (!fits(message, lowest.bytesMax)) throw tooLarge(message, lowest, caller)
  }

  /**
   * Asks the relays of a message whether it fits the links beyond them. Returns undefined if there
   * is nothing to ask. The promise never rejects.
   */
  checkRelays(message: Message, caller?: Caller): Promise<SizeRefusal | undefined> | undefined {
    const { text, topic } = message
    if (text.length - addedBytes(message) < UNCHECKED_CHARACTERS || this.#limits === undefined)
      return undefined
    if (fits(message, this.#limits.lowestBytes)) return undefined
    return this.#limits.beyond(topic)?.then((limit): SizeRefusal | undefined => {
      if (limit === 'unanswered')
        return {
          code: 'outcome_unknown',
          text: `the message on '${topic}' is too large for some links, and a node that relays it has not answered whether it fits; subscribers may have it`,
        }
      if (limit === undefined || fits(message, limit.bytesMax)) return undefined
      const error = tooLarge(message, limit, caller)
      return { code: 'message_too_large', text: error.message, error }
    })
  }
}

function roomWithin(limitBytes: number, topic: string): number {
  return limitBytes - Math.min(ENVELOPE_BYTES, limitBytes >> 2) - Buffer.byteLength(topic)
}

/** A trace id that the application has not asked for takes its room from the envelope. */
function addedBytes({ trace }: Message): number {
  return isNotExported(trace?.tracestate) ? KEPT_TRACE_BYTES : 0
}

function fits(message: Message, limitBytes: number): boolean {
  const { text, topic } = message
  const bytesMax = roomWithin(limitBytes, topic) + addedBytes(message)
  return text.length * 3 <= bytesMax || Buffer.byteLength(text) <= bytesMax
}

function tooLarge(
  { text, topic }: Message,
  { bytesMax, node }: LinkLimit,
  caller: Caller | undefined,
): MessageTooLargeError {
  // The advice names a node, which is not for the application's users.
  const isAdvised = node !== undefined && !(caller && knownUser(caller))
  const advice = `; publish less on '${topic}'${isAdvised ? orRaise({ bytesMax, node }) : ''}`
  return new MessageTooLargeError(Buffer.byteLength(text), roomWithin(bytesMax, topic), advice)
}
