/** An event is stored before it reaches its workflows, so their requirement applies at the send. */
import { errorLine, queueRefusal } from '../../../core/wire/index.ts'
import { EncryptionError, NO_KEY_ID, type OutgoingEvent } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import { EventRefusedError } from './store-events.ts'
import type { TriggersByEvent } from './trigger-table.ts'

/** @throws {EventRefusedError} If this process cannot encrypt an event that requires it. */
export function checkRequiredEncryption(
  { encryption: { cipher } }: Queue,
  triggers: TriggersByEvent,
  events: readonly OutgoingEvent[],
): void {
  if (cipher.keyring?.current !== undefined) return
  for (const { name } of events) {
    const workflow = triggers.get(name)?.find((one) => one.requiresEncryption)?.workflow
    if (workflow === undefined && !cipher.isRequired) continue
    const why = workflow === undefined ? 'for all events' : `for workflow '${workflow}'`
    const error = new EncryptionError('key_required', NO_KEY_ID, why)
    cipher.faults.noteRefused(error, `event '${name}'`)
    throw new EventRefusedError(queueRefusal('storage_failed', errorLine(error)))
  }
}
