/**
 * Remembers the innermost causes of each kind of error that handlers and steps have failed with.
 * Dead letters and outcomes keep the outermost message, which may say no more than "Failed query".
 */

import { copiedText, type ErrorForms } from '../../../../core/base/index.ts'
import type { ErasedErrors } from '../../../../core/telemetry/index.ts'
import {
  errorKind,
  keptError,
  NAME_CHARACTERS_MAX,
  REDACTED,
} from '../../../../core/telemetry/index.ts'
import {
  errorLine,
  FAILED_STEP,
  innermostCause,
  type StoredError,
} from '../../../../core/wire/index.ts'

/** Beyond this, the kinds that have not occurred for longest are shown by their own text. */
const KINDS_MAX = 1_000
/** A message's cause is needed only until its rejection has been stored and counted. */
const MESSAGES_MAX = 4_000
const CAUSES_MAX = 5
/** Each failure fades the earlier ones, so that a past incident does not name the present one. */
const FADE_FACTOR = 0.95
const NO_CAUSE = ''

interface Cause {
  readonly text: string
  readonly weight: number
}

export class ErrorCauses {
  /** The latest cause of each kind of error comes first. */
  readonly #causes = new Map<string, readonly Cause[]>()
  readonly #ofMessages = new Map<string, string>()
  readonly #forms: ErrorForms

  constructor(forms = REDACTED) {
    this.#forms = forms
  }

  /**
   * @param text The text under which the failure is counted.
   * @param id The message that has failed.
   */
  note(subject: string, text: string, error: StoredError, id?: string): void {
    const cause = innermostCause(error)
    const line = cause === error ? undefined : errorLine(cause)
    // The text alone has neither the class nor the code, which are all that a strict form says.
    const strict = this.#forms.isStrict && this.#forms.text(text.replace(FAILED_STEP, ''), error)
    this.noteCause(subject, text, strict || line, id)
  }

  /** Like `note`, for a plain message, whose consumer sends only the line of the cause. */
  noteCause(subject: string, text: string, cause: string | undefined, id?: string): void {
    const step = FAILED_STEP.exec(text)?.[0] ?? ''
    const shown =
      cause === undefined ? NO_CAUSE : keptError(this.#forms, step + cause, NAME_CHARACTERS_MAX)
    // Some counts keep the text as it is, and others without its values.
    const forms = [text, keptError(this.#forms, text, NAME_CHARACTERS_MAX)]
    for (const key of new Set(forms.map((form) => keyOf(subject, form)))) {
      const known = this.#causes.get(key) ?? []
      this.#causes.delete(key)
      this.#causes.set(copiedText(key), withLatest(known, shown))
      if (this.#causes.size > KINDS_MAX)
        this.#causes.delete(this.#causes.keys().next().value as string)
      if (id !== undefined) this.#noteMessage(`${key}\n${id}`, shown)
    }
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.#causes, this.#ofMessages])
  }

  #noteMessage(key: string, cause: string): void {
    this.#ofMessages.delete(key)
    this.#ofMessages.set(copiedText(key), cause)
    if (this.#ofMessages.size > MESSAGES_MAX)
      this.#ofMessages.delete(this.#ofMessages.keys().next().value as string)
  }

  /** Returns the cause with which this very message has just failed, if it had one. */
  ofMessage(queue: string, text: string, id: string): string | undefined {
    return this.#ofMessages.get(`${keyOf(queue, text)}\n${id}`) || undefined
  }

  /** Returns the cause of the failure that was just noted, or the text itself if it had none. */
  latest(subject: string, text: string, id?: string): string {
    const key = keyOf(subject, text)
    // Other messages may have failed while the rejection of this one was being stored.
    const own = id === undefined ? undefined : this.#ofMessages.get(`${key}\n${id}`)
    return (own ?? this.#causes.get(key)?.[0]?.text) || text
  }

  /** Returns the cause that stands for all recent errors with this text, or else the text. */
  commonest(subject: string, text: string): string {
    return this.#causes.get(keyOf(subject, text))?.toSorted(byWeight)[0]?.text || text
  }
}

function withLatest(known: readonly Cause[], text: string): Cause[] {
  const faded = known.map((one) => ({ ...one, weight: FADE_FACTOR * one.weight }))
  const kind = errorKind(text)
  const same = faded.find((one) => errorKind(one.text) === kind)
  const others = faded.filter((one) => one !== same).sort(byWeight)
  return [{ text, weight: 1 + (same?.weight ?? 0) }, ...others].slice(0, CAUSES_MAX)
}

function byWeight(a: Cause, b: Cause): number {
  return b.weight - a.weight
}

function keyOf(subject: string, text: string): string {
  return `${subject}\n${errorKind(text)}`
}
