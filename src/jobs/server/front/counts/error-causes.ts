/**
 * Remembers the innermost cause of each kind of error that jobs and steps have failed with. Dead
 * letters and outcomes keep the outermost message, which may say no more than "Failed query".
 */
import { copiedText } from '../../../../core/base/index.ts'
import { errorKind, measuredError, NAME_CHARACTERS_MAX } from '../../../../core/telemetry/index.ts'
import { errorLine, innermostCause, type StoredError } from '../../../../core/wire/index.ts'

/** Beyond this, the kinds that have not occurred for longest are shown by their own text. */
const KINDS_MAX = 1_000
const FAILED_STEP = /^step '[^']{1,200}' failed: /

export class ErrorCauses {
  readonly #causes = new Map<string, string>()

  /** @param text The text under which the failure is counted. */
  note(subject: string, text: string, error: StoredError): void {
    const cause = innermostCause(error)
    // Some counts keep the text as it is, and others without its values.
    for (const form of [text, measuredError(text, NAME_CHARACTERS_MAX)]) {
      const key = copiedText(keyOf(subject, form))
      this.#causes.delete(key)
      if (cause === error) continue
      const shown = `${FAILED_STEP.exec(text)?.[0] ?? ''}${errorLine(cause)}`
      this.#causes.set(key, measuredError(shown, NAME_CHARACTERS_MAX))
      if (this.#causes.size > KINDS_MAX)
        this.#causes.delete(this.#causes.keys().next().value as string)
    }
  }

  /** Returns the latest cause of such an error, or the text itself if it had none. */
  shown(subject: string, text: string): string {
    return this.#causes.size === 0 ? text : (this.#causes.get(keyOf(subject, text)) ?? text)
  }
}

function keyOf(subject: string, text: string): string {
  return `${subject}\n${errorKind(text)}`
}
