/**
 * Serialises messages for the reply to a consumer. These replies are most of what a busy queue
 * sends, so the JSON is built by hand, field by field.
 */

import { encodeJson, quoted, RawJson } from '../../../core/wire/index.ts'
import type { ConcreteQueueOptions, ReceivedQueueMessage } from '../../wire/index.ts'

export function createReceivedText(): (messages: readonly ReceivedQueueMessage[]) => RawJson {
  /** Most messages use their queue's default options, so the encoded options are cached. */
  let latest: { readonly options: ConcreteQueueOptions; readonly text: string } | undefined

  function messageText(message: ReceivedQueueMessage): string {
    const { options, payload } = message
    if (latest?.options !== options) latest = { options, text: encodeJson(options) }
    return `{"message_id":${quoted(message.message_id)},"topic":${quoted(message.topic)},"payload":${payload.text},"delivery_guarantee":"${message.delivery_guarantee}","options":${latest.text},"created_at":${message.created_at},"attempt":${message.attempt},"token":"${message.token}"}`
  }

  return (messages) => {
    // Concatenate instead of using `join`, which would copy all payloads once more.
    let list = ''
    for (const message of messages) list += `${list === '' ? '' : ','}${messageText(message)}`
    return new RawJson(`[${list}]`)
  }
}
