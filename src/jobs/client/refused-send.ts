import { OperationRefusedError } from '../../core/client/errors.ts'
import { readQueueRefusal } from '../../core/wire/browser.ts'

/** Makes the error for an answer with an `error_message`. Python nodes send no `error_code`. */
export function refusedSend(text: string, code?: string | null): OperationRefusedError {
  return new OperationRefusedError(text, { errorCode: readQueueRefusal(text, code).code })
}
