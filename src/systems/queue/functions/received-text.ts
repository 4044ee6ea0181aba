/**
 * Messages on their way to a consumer, as the JSON text of its answer. They are most of what a busy
 * queue sends, so they are printed field by field.
 */
import {
  type ConcreteQueueOptions,
  encodeJson,
  quoted,
  RawJson,
  type ReceivedQueueMessage,
} from '../../../wire/index.ts'

export function createReceivedText(): (messages: readonly ReceivedQueueMessage[]) => RawJson {
  /** Most messages have the options of their queue, whose text is written once. */
  let latest: { readonly options: ConcreteQueueOptions; readonly text: string } | undefined

  function messageText(message: ReceivedQueueMessage): string {
    const { options, payload } = message
    if (latest?.options !== options) latest = { options, text: encodeJson(options) }
    return `{"message_id":${quoted(message.message_id)},"topic":${quoted(message.topic)},"payload":${payload.text},"delivery_guarantee":"${message.delivery_guarantee}","options":${latest.text},"created_at":${message.created_at},"attempt":${message.attempt}}`
  }

  return (messages) => {
    // Not by `join`, which would copy all payloads once more.
    let list = ''
    for (const message of messages) list += `${list === '' ? '' : ','}${messageText(message)}`
    return new RawJson(`[${list}]`)
  }
}
