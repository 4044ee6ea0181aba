/**
 * The frames with which a node tells a subscriber how far it has come, and whether messages may be
 * missing. A client asks for them by adding `cursor` to its subscribe frame: at first an empty
 * string, and after a reconnect the last cursor that it got. Other nodes ignore that field.
 *
 *     {"role":"pubsub-backlog","subscription_id":"01J…","cursor":"1767225600.5 01J…"}
 *     {"role":"pubsub-backlog","subscription_id":"01J…","gap":{"reason":"dropped","message":"…"}}
 */

/** Says why a subscription may have missed messages. */
export interface Gap {
  /**
   * `dropped` means that a limit on count, size or age was reached. `node_changed` means that a
   * node stopped, restarted, joined or lost its link. `unanswered` means that a node's backlog
   * could not be checked.
   */
  readonly reason: 'dropped' | 'node_changed' | 'unanswered'
  readonly message: string
}

export interface BacklogNotice {
  /** Where the replay after a reconnect has to begin. Only nodes read its contents. */
  readonly cursor?: string
  /** Says that no replay will repeat the messages that preceded the previous checkpoint. */
  readonly checkpoint?: true
  readonly gap?: Gap
  /**
   * If the subscriber has received the messages with all these ids, the gap does not concern it.
   */
  readonly unless_seen?: readonly string[]
}

export function encodeBacklogNotice(subscriptionId: string, notice: BacklogNotice): string {
  return JSON.stringify({ role: 'pubsub-backlog', subscription_id: subscriptionId, ...notice })
}

export function withCursor(frame: string, cursor: string | undefined): string {
  return cursor === undefined ? frame : `${frame.slice(0, -1)},"cursor":${JSON.stringify(cursor)}}`
}
