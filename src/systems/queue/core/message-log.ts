/** The DEBUG lines by which an operator follows a message through a queue of any storage. */
import type { LogScope } from '../../../base/index.ts'

export function logStep(
  { log, name }: { readonly log: LogScope; readonly name: string },
  step: 'accepted' | 'delivered' | 'acknowledged',
  messageId: string,
): void {
  if (log.debugOn) log.debug(`${step} queue=${name} id=${messageId}`)
}
