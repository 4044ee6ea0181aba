/**
 * The errors that queue operations throw. A full queue or a duplicate message is reported in the
 * result, not as an error.
 */
import { camelCase } from '../../../core/settings/index.ts'
import { nearestName } from '../../../core/telemetry/index.ts'
import { MpregError } from '../../../core/wire/index.ts'

/** An option of a queue or a message has an invalid value. */
export class QueueOptionError extends MpregError {
  override readonly name = 'QueueOptionError'
  readonly code = 'invalid_queue_option'

  static ofValue(
    where: string,
    option: string,
    value: unknown,
    wanted: string,
    remedy = 'leave it out for the default',
  ): QueueOptionError {
    const given = JSON.stringify(value)
    return new QueueOptionError(`${where}: ${option} must be ${wanted}, got ${given}; ${remedy}`)
  }
}

/** An option of a queue or a message does not exist. */
export class UnknownQueueOptionError extends MpregError {
  override readonly name = 'UnknownQueueOptionError'
  readonly code = 'unknown_queue_option'

  constructor(where: string, option: string, options: readonly string[]) {
    const nearest = nearestName(option, options)
    const advice =
      nearest === undefined
        ? ''
        : `. Did you mean ${nearest}, or in JavaScript ${camelCase(nearest)}?`
    super(`${where}: unknown option ${option}; the options are ${options.join(', ')}${advice}`)
  }
}

/** A message is too large for the reply. It stays in its queue unchanged. */
export class QueueMessageTooLargeError extends MpregError {
  override readonly name = 'QueueMessageTooLargeError'
  readonly code = 'queue_message_too_large'

  constructor(queue: string, messageId: string, bytes: number, bytesMax: number) {
    super(
      `message ${messageId}, the next of queue ${queue}, has about ${bytes} bytes, which exceeds the size limit of this answer (${bytesMax}), so no message was received. Raise max_bytes, or connect to a node with a larger message limit, preferably the one that has the queue`,
    )
  }
}

/** The operation is not supported for a queue that several nodes share in a database. */
export class SharedQueueError extends MpregError {
  override readonly name = 'SharedQueueError'
  readonly code = 'queue_is_shared'
}

/** A cluster that may not use `queue_send` has called another function that sends messages. */
export class QueueSenderError extends MpregError {
  override readonly name = 'QueueSenderError'
  readonly code = 'queue_sender_refused'

  constructor(fun: string, cluster: string, reason: string) {
    super(
      `${fun} sends messages, and cluster ${cluster} may not use queue_send here (${reason}): allow it in federation_config.security_policy of this node`,
    )
  }
}

/** The queue already has the maximum number of waiting consumers. */
export class TooManyReceiversError extends MpregError {
  override readonly name = 'TooManyReceiversError'
  readonly code = 'too_many_receivers'

  constructor(queue: string, max: number) {
    super(
      `queue ${queue} has reached its limit of ${max} waiting receivers; receive more messages at a time, or without waiting`,
    )
  }
}

/** The maximum number of subscriptions has been reached. */
export class TooManySubscriptionsError extends MpregError {
  override readonly name = 'TooManySubscriptionsError'
  readonly code = 'too_many_subscriptions'

  constructor(where: string, max: number) {
    super(
      `${where} has reached its limit of ${max} subscriptions; unsubscribe some, or use consumers instead`,
    )
  }
}

/** Returns the advice for a queue that does not exist, given the most similar name. */
export function missingQueueHint(nearest: string | undefined): string {
  return nearest === undefined
    ? 'create it with declareQueue() or mpreg queue declare'
    : `did you mean '${nearest}'?`
}

export class TooManyQueuesError extends MpregError {
  override readonly name = 'TooManyQueuesError'
  readonly code = 'too_many_queues'

  constructor(queue: string, why: string) {
    super(
      `queue ${queue} was not created: ${why}. Delete queues that are no longer used, or use keys within one queue`,
    )
  }
}
