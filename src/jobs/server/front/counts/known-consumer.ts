/** What a queue's node knows about a consumer that asks for its messages. */
import type { LostConsumer } from './fact-types.ts'

export class KnownConsumer {
  readonly id: string
  /** The id of the connection over which the consumer last asked. */
  connectionId = ''
  /**
   * The id of the node to which the consumer is connected, or of the neighbour that forwards its
   * requests.
   */
  node = ''
  /**
   * The address of the consumer's host. It is empty if the consumer is connected to another node.
   */
  address = ''
  /** When the consumer last asked for messages, in Unix seconds. */
  askedAt = 0
  /**
   * Whether the consumer has waited for messages, which means that it intends to take future ones
   * too.
   */
  hasWaited = false
  /**
   * The time of the consumer's last acknowledgement in monotonic milliseconds, or undefined if
   * there has been none.
   */
  acknowledgedMs: number | undefined

  constructor(id: string) {
    this.id = id
  }

  /** The form in which lists and facts show the consumer. */
  get shown(): LostConsumer {
    return { consumer: this.id, node: this.node, last_at: this.askedAt }
  }
}
