/** The rules for the name of a queue. */
import { MpregError } from '../../../core/wire/index.ts'

class QueueNameError extends MpregError {
  override readonly name = 'QueueNameError'
  readonly code = 'invalid_queue_name'
}

/** Names appear in topics, logs and metric labels. */
const NAME_CHARACTERS_MAX = 255

/** @throws {QueueNameError} If no queue can have this name. */
export function checkName(name: string): void {
  if (name.length > NAME_CHARACTERS_MAX) {
    throw new QueueNameError(
      `a queue's name must have at most ${NAME_CHARACTERS_MAX} characters, got ${name.length}`,
    )
  }
  if (name.trim() === '')
    throw new QueueNameError(`a queue's name must not be blank, got ${JSON.stringify(name)}`)
  if (/\p{Cc}/u.test(name)) {
    throw new QueueNameError(
      `a queue's name must not contain control characters, got ${JSON.stringify(name)}`,
    )
  }
}
