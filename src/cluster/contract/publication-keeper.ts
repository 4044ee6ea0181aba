/** What a node asks of the system that stores publications, before it confirms one. */
import type { PublicationOrigin } from '../../core/pubsub/index.ts'
import type { Message, QueueRefusal } from '../../core/wire/index.ts'

/**
 * Resolves with undefined once a publication is stored, or with why it is not. It never rejects.
 */
export type PublicationOutcome = Promise<QueueRefusal | undefined>

export interface PublicationKeeper {
  /**
   * Returns undefined unless the node has just started, and does not know yet what other nodes
   * store. The promise resolves when it does, or after a few seconds. It resolves with false if the
   * node stops first.
   */
  learning(): Promise<boolean> | undefined
  /** Whether a topic is known to be routed to a queue on any node. */
  isRouted(topic: string): boolean
  /**
   * Called before a publication is delivered. Returns undefined if no other node has to store it.
   * Otherwise its copies must ask for receipts.
   */
  expectReceipts(message: Message): PublicationOutcome | undefined
  /**
   * Called after the delivery. Returns undefined if no node has to store the publication.
   * @param receipts The result of {@link expectReceipts}.
   */
  confirm(
    message: Message,
    receipts: PublicationOutcome | undefined,
  ): PublicationOutcome | undefined
  /** Called with a copy from another node that asks for a receipt. */
  sendReceipt(message: Message, origin: PublicationOrigin): void
}
