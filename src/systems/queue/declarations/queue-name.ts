/** The rules for the name of a queue. */
import { MpregError } from '../../../wire/index.ts'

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
      `a queue's name has at most ${NAME_CHARACTERS_MAX} characters, this one has ${name.length}; choose another`,
    )
  }
  if (name.trim() === '')
    throw new QueueNameError(
      `a queue's name is not blank, as ${JSON.stringify(name)} is; choose another`,
    )
  if (/\p{Cc}/u.test(name)) {
    throw new QueueNameError(
      `a queue's name has no control characters, as ${JSON.stringify(name)} has; choose another`,
    )
  }
}
