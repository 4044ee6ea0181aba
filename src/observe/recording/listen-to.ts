/** Listens to the channels of `node:diagnostics_channel` on behalf of a patch. */
import { type ChannelListener, subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Patch } from '../../core/base/index.ts'

/**
 * An error in a listener would end the process, so it only counts as a failure of the patch.
 * @returns The function that is subscribed until the patch is undone.
 */
export function listenTo<Message>(
  patch: Patch,
  channel: string,
  listener: (message: Message) => void,
): ChannelListener {
  const guarded: ChannelListener = (message) => {
    try {
      listener(message as Message)
    } catch (error) {
      patch.failed(error)
    }
  }
  subscribe(channel, guarded)
  patch.onUndo(() => void unsubscribe(channel, guarded))
  return guarded
}
