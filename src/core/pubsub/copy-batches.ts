/**
 * Sends copies of messages to linked nodes. Messages that arrived as a batch are forwarded as a
 * batch to each node that announces `batches/1`. Such a batch is an ordinary `fabric-message` whose
 * payload is a `pubsub-publish-batch`, and it has the id, topic and headers of its first message.
 * The copies for one node stay in order.
 */
import {
  BATCH_CHARACTERS_MAX,
  BATCH_LIMIT_BYTES,
  encodePublishBatch,
  exceededLimit,
  type FabricHeaders,
  fabricFrame,
  type Message,
  type OutboundFrame,
  RawJson,
  RowMessage,
  type SizeLimit,
} from '../wire/index.ts'

/** The operations on links to other nodes that forwarding needs. */
export interface ForwardingLinks {
  isConnected(nodeId: string): boolean
  /** Returns false if the frame was not sent. Never throws. */
  send(nodeId: string, frame: OutboundFrame): boolean
  /** Returns whether a node has announced one of this implementation's protocol extensions. */
  has(nodeId: string, extension: 'sync/1' | 'batches/1'): boolean
  frameBytesMax(nodeId: string): number
  /** Returns that size with the node that sets it, if a setting does. */
  sizeLimit?(nodeId: string): SizeLimit | undefined
}

export interface RefusedCopies {
  /** Called when the link to a node has refused a copy. */
  readonly onRefused?: ((nodeId: string) => void) | undefined
  /** Also called if the size of the copy was the reason. */
  readonly onTooLarge?: ((topic: string, limit: SizeLimit) => void) | undefined
}

/**
 * A message with the headers for its next hop. Its frame is built once, and shared by all nodes
 * that get the message outside a batch.
 */
export class Copy {
  readonly message: Message
  readonly headers: FabricHeaders
  #frame: OutboundFrame | undefined

  constructor(message: Message, headers: FabricHeaders) {
    this.message = message
    this.headers = headers
  }

  get frame(): OutboundFrame {
    this.#frame ??= frameOf(this, this.message.text)
    return this.#frame
  }
}

interface Batch {
  readonly first: Copy
  readonly messages: RowMessage[]
  characters: number
}

export class CopyBatches {
  /** The number of copies that links accepted, and the number that they refused. */
  readonly counts = { copies_sent: 0, copies_failed: 0 }
  readonly #links: ForwardingLinks
  readonly #observer: RefusedCopies
  /** The batch that is being collected for each node. */
  readonly #open = new Map<string, Batch>()
  #isCollecting = false

  constructor(links: ForwardingLinks, observer: RefusedCopies = {}) {
    this.#links = links
    this.#observer = observer
  }

  /**
   * Batches the copies that `run` sends. `run` must forward the messages of one batch, so that
   * their headers differ only in id and metadata.
   */
  batched(run: () => void): void {
    this.#isCollecting = true
    try {
      run()
    } finally {
      this.#isCollecting = false
      for (const [peer, batch] of this.#open) this.#sendBatch(peer, batch)
    }
  }

  /** Sends a copy or adds it to a batch. Returns false if the link refused it. */
  send(peer: string, copy: Copy): boolean {
    const { headers, message } = copy
    const isRow = this.#isCollecting && message instanceof RowMessage
    const batch = this.#open.get(peer)
    if (batch !== undefined) {
      const characters = batch.characters + message.text.length
      const isAlike = isRow && headers.metadata.text === batch.first.headers.metadata.text
      if (isAlike && characters <= BATCH_CHARACTERS_MAX) {
        batch.messages.push(message)
        batch.characters = characters
        return true
      }
      this.#sendBatch(peer, batch)
    }
    if (!isRow || !this.#takesBatches(peer))
      return this.#transmit(peer, copy.frame, message.topic, 1)
    this.#open.set(peer, { first: copy, messages: [message], characters: message.text.length })
    return true
  }

  #takesBatches(peer: string): boolean {
    const links = this.#links
    return links.has(peer, 'batches/1') && links.frameBytesMax(peer) >= BATCH_LIMIT_BYTES
  }

  #sendBatch(peer: string, { first, messages }: Batch): void {
    this.#open.delete(peer)
    const frame =
      messages.length === 1 ? first.frame : frameOf(first, encodePublishBatch('', messages))
    this.#transmit(peer, frame, first.message.topic, messages.length)
  }

  #transmit(peer: string, frame: OutboundFrame, topic: string, copies: number): boolean {
    const isSent = this.#links.send(peer, frame)
    if (isSent) this.counts.copies_sent += copies
    else {
      this.counts.copies_failed += copies
      this.#observer.onRefused?.(peer)
      const limit = exceededLimit(this.#links.sizeLimit?.(peer), frame.text)
      if (limit !== undefined) this.#observer.onTooLarge?.(topic, limit)
    }
    return isSent
  }
}

function frameOf({ headers, message }: Copy, payloadText: string): OutboundFrame {
  return fabricFrame({
    message_id: message.messageId,
    topic: message.topic,
    message_type: 'pubsub',
    delivery: 'broadcast',
    payload: new RawJson(payloadText),
    headers,
    timestamp: message.timestamp,
  })
}
