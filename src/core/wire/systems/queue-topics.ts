/** The topics under which the messages of queues travel between nodes. */

const PREFIX = 'mpreg.queue.'

export const QUEUE_SUBSCRIPTION_TOPIC = `${PREFIX}subscription`

export function queueTopic(queue: string): string {
  return `${PREFIX}${queue}`
}

export function queueAckTopic(queue: string): string {
  return `${PREFIX}ack.${queue}`
}

/** Reverses {@link queueTopic}. Returns undefined for any other topic. */
export function queueOfTopic(topic: string): string | undefined {
  const isOther = topic === QUEUE_SUBSCRIPTION_TOPIC || topic.startsWith(queueAckTopic(''))
  return topic.startsWith(PREFIX) && !isOther ? topic.slice(PREFIX.length) : undefined
}
