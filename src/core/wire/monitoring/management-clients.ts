/** Clients that are connected to nodes, as `GET /mgmt/v1/clients` lists them. */
import { count, list, nullable, type ReadOnly, record, text, time } from './monitoring-fields.ts'

/** The messages from one queue that a client has received but not yet acknowledged. */
const clientMessages = record({
  queue: text,
  /** The node that hosts the queue. */
  node_id: text,
  /** The consumer's id, as in the queue's `consumer_list`. */
  consumer: text,
  messages: count,
  /**
   * When the client received the first of these messages. It is null for a queue stored in
   * PostgreSQL, which does not report that time.
   */
  since: nullable(time),
})
export type ClientMessages = ReadOnly<typeof clientMessages>

export const clientRow = record({
  /** The id to use when disconnecting the client. */
  client_id: text,
  node_id: text,
  node_name: text,
  cluster_id: text,
  /** The client's address, including its port. */
  address: text,
  /**
   * The client's application, process id and host, as in `mailer 4711 on host-3`, or null if it did
   * not report them.
   */
  program: nullable(text),
  /** The name of the client's token, key or certificate, or null if it presented none. */
  credential: nullable(text),
  connected_at: time,
  /** The number of topic patterns to which the client is subscribed. */
  subscriptions: count,
  /** The number of the client's unanswered calls, including those that are waiting for messages. */
  calls: count,
  /**
   * The unacknowledged messages that the client holds. For a queue on another node, these are all
   * the messages that the client's process received through this node.
   */
  in_hand: list(clientMessages),
})
export type ClientRow = ReadOnly<typeof clientRow>
