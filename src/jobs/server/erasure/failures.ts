/** Reads the errors of the work that is about to be deleted, which the evidence may quote. */
import { messageOf, REDACTED } from '../../../core/telemetry/index.ts'
import { errorLine, type StoredError } from '../../../core/wire/index.ts'
import type { Tags } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'

export const ERASURE_REASON = 'its data is being erased'
/** The evidence of further ones is found by their tags. */
const LETTERS_MAX = 1_000

export interface Failure {
  readonly id: string
  /** The messages of its errors, in their default form. */
  readonly errors: readonly string[]
}

type AnyError = StoredError | string | null | undefined

/** An encrypted error has only its strict form, and so adds nothing. */
export function messagesOf(errors: readonly AnyError[]): string[] {
  const texts = new Set(errors.flatMap(textsOf))
  const messages = [...texts].flatMap((text) => messageOf(REDACTED.text(text)) ?? [])
  return [...new Set(messages)].filter((message) => !message.includes(ERASURE_REASON))
}

/** Returns the dead letters with these tags. */
export async function failedLetters({ erasure }: Queue, tags: Tags): Promise<Failure[]> {
  const { operations } = erasure
  const ids = await operations.taggedLetters(tags, LETTERS_MAX)
  const letters = ids.length === 0 ? [] : await operations.lettersOf(ids)
  return letters
    .map(({ detail, message }) => ({ id: message.message_id, errors: messagesOf([detail]) }))
    .filter(({ errors }) => errors.length > 0)
}

function textsOf(error: AnyError): string[] {
  if (typeof error === 'string') return [error]
  return error ? [errorLine(error), error.message, ...textsOf(error.cause)] : []
}
