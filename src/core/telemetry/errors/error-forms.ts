/**
 * Only the record of a job and the caller of a function get a whole error. Everything else gets its
 * form from here, so that a customer's data is gone when the record is.
 */
import { copiedText, type ErrorForms, type LogScope } from '../../base/index.ts'
import {
  restoredError,
  type StoredError,
  storedError,
  storedErrorText,
  withoutValues,
} from '../../wire/index.ts'
import { measuredError } from '../work/measured-error.ts'
import { errorKind, errorPattern } from '../work/names.ts'
import { isOwnLine, ownAdvice, ownLine } from './own-errors.ts'
import { FAILED_HOOK, splitPlace, strictErrorText, WITHHELD_TEXT } from './strict-error.ts'

const CHARACTERS_MAX = 2_000
/** An application can append anything to a stack trace. */
const FRAME = /^ {4}at /

class Forms implements ErrorForms {
  readonly isStrict: boolean

  constructor(isStrict: boolean) {
    this.isStrict = isStrict
  }

  text(text: string, thrown?: unknown): string {
    // A ciphertext may follow a strict form, also on a node that has no key.
    const isWithheld = this.isStrict || text.includes(WITHHELD_TEXT)
    if (!isWithheld) return measuredError(text, CHARACTERS_MAX)
    const error = thrown === undefined ? undefined : storedError(thrown)
    const [place, rest] = splitPlace(text)
    // The error of a call has only the text of what the other node has thrown.
    const isOnlyText = error === undefined || error.code === 'execution_failed'
    const own = isOnlyText ? isOwnLine(rest) && rest : ownLine(error)
    return own ? measuredError(place + own, CHARACTERS_MAX) : strictErrorText(text, error)
  }

  copy(thrown: unknown): Error {
    return restoredError(this.#formOf(storedError(thrown)))
  }

  #formOf(error: StoredError, outer?: StoredError): StoredError {
    const { cause: inner, details: _, message, name, stack, ...codes } = error
    const cause = inner && this.#formOf(inner, error)
    // The error about a hook quotes its whole cause, with the stack trace.
    const [hook] = FAILED_HOOK.exec(message) ?? []
    const frames = stack?.split('\n').filter((line) => FRAME.test(line)) ?? []
    return {
      name,
      message: hook && cause ? hook + storedErrorText(cause) : this.#messageOf(error, outer),
      ...(!this.isStrict && codes),
      ...(frames.length > 0 && { stack: frames.join('\n') }),
      ...(cause && { cause }),
    }
  }

  #messageOf(error: StoredError, outer: StoredError | undefined): string {
    const { cause: _, ...alone } = error
    const { message } = error
    const advice = ownAdvice(error)
    if (advice !== undefined && (this.isStrict || advice === message))
      return measuredError(advice, CHARACTERS_MAX)
    const form = this.text(message, alone)
    // A cause comes from a library or is mere data, so it loses everything that it quotes.
    const isForeign = !this.isStrict && outer?.message.includes(message) === false
    return isForeign ? withoutValues(form) : form
  }
}

/** The default forms lack the values that a rule recognises. */
export const REDACTED: ErrorForms = new Forms(false)
const WITHHELD: ErrorForms = new Forms(true)

/** @param isStrict The setting `withholdErrorMessages`. */
export function errorForms(isStrict: boolean | null | undefined): ErrorForms {
  return isStrict === true ? WITHHELD : REDACTED
}

/** Every component has its program's log, which carries the choice of forms. */
export function errorFormsOf(log: LogScope): ErrorForms {
  return log.errors ?? REDACTED
}

/** Returns a form that is short, and that does not keep a longer text in memory. */
export function keptError(forms: ErrorForms, text: string, charactersMax: number): string {
  return text === '' ? text : copiedText(forms.text(text), charactersMax)
}

/** Returns a client's log that writes only the forms of errors. */
export function withErrorForms(log: LogScope, errors: ErrorForms): LogScope {
  const shown = (cause: unknown) => (cause === undefined ? cause : errors.copy(cause))
  return {
    errors,
    get debugOn() {
      return log.debugOn
    },
    get traceOn() {
      return log.traceOn
    },
    trace: (message) => log.trace(message),
    debug: (message) => log.debug(message),
    info: (message) => log.info(message),
    success: (message) => log.success(message),
    warn: (message) => log.warn(message),
    error: (message, cause) => log.error(message, shown(cause)),
    critical: (message, cause) => log.critical(message, shown(cause)),
    scope: (name) => withErrorForms(log.scope(name), errors),
  }
}

/** An operator may have copied `sought` from a whole error, or from a count of forms. */
export function isErrorLike(text: string, sought: string): boolean {
  const kind = errorKind(sought)
  return inAnyForm(text, (form) => errorKind(form) === kind)
}

/** Whether the text or one of its forms contains `sought`, which is in lower case. */
export function hasErrorText(text: string, sought: string): boolean {
  const holds = (form: string) => form.toLowerCase().includes(sought)
  // All strict forms have the word "message", and a search for that must not retry all jobs.
  const isStrict = sought.includes(WITHHELD_TEXT) || /\w \[\w/.test(sought)
  return holds(text) || holds(REDACTED.text(text)) || (isStrict && holds(WITHHELD.text(text)))
}

/** Like {@link isErrorLike}, for the result of `errorPattern`. */
export function hasErrorPattern(text: string, pattern: string): boolean {
  return pattern.startsWith('like:') && inAnyForm(text, (form) => errorPattern(form) === pattern)
}

function inAnyForm(text: string, holds: (form: string) => boolean): boolean {
  return holds(text) || holds(REDACTED.text(text)) || holds(WITHHELD.text(text))
}
