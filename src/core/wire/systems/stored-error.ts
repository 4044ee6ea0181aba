/**
 * The form in which the error of a job or a step is stored, so that a program can decide by it and
 * an operator can debug it.
 */
import { describeThrown } from '../../base/index.ts'
import { encodeJson } from '../codec/json.ts'
import { withoutValues } from './cause-values.ts'

/** The application's users see at most a `message` that was written for them. */
export interface StoredError {
  readonly name: string
  readonly message: string
  readonly code?: string
  /** The error's `code` if it is a number. Programs read the member `code` as a string. */
  readonly numericCode?: number
  /** The number of an `RpcError`. */
  readonly rpcCode?: number
  /** @internal See `RpcErrorObject.isPlain`. */
  readonly isPlain?: true
  readonly status?: number | string
  readonly statusCode?: number
  /** The error's `details` as JSON. If they are too large or are not JSON, a text says so. */
  readonly details?: unknown
  /** The lines of the stack trace that name a call, without the name and the message. */
  readonly stack?: string
  readonly cause?: StoredError
}

/** The argument `error` of `queue_job_fail`. A node ignores the members that it does not know. */
export interface JobFailureReport extends StoredError {
  /**
   * The job was told to wait. It gets one more delivery for that, unless it may have only one or
   * was first told so more than an hour ago.
   */
  readonly is_postponed?: true
}

/** A copy of an error, with its members but not its class. */
export interface RestoredError
  extends Error,
    Pick<StoredError, 'details' | 'numericCode' | 'rpcCode' | 'status' | 'statusCode'> {
  /**
   * A numeric code stays a number, despite this type. Compare it as `Number(error.code)`.
   */
  readonly code?: string
}

type Facts = Omit<StoredError, 'cause' | 'message' | 'name' | 'stack'>

const NAME_CHARACTERS_MAX = 100
const MESSAGE_CHARACTERS_MAX = 1_000
const STACK_CHARACTERS_MAX = 2_000
const DETAILS_CHARACTERS_MAX = 2_000
const NO_DETAILS = 'too large, or not JSON'
/** The number of errors that are kept of a chain of causes, which may even be a circle. */
const CHAIN_MAX = 5
const SKIPPED_MAX = 20
/** An error that quotes its cause within this many characters only adds context to it. */
const QUOTED_WITHIN = 100

/**
 * Describes a thrown value and its causes in at most 28,000 characters. Never throws. The first
 * error of an `AggregateError` counts as its cause. Of a longer chain, the last place goes to the
 * innermost error.
 */
export function storedError(thrown: unknown, chainMax: number = CHAIN_MAX): StoredError {
  const { message, name } = describeThrown(thrown)
  const stack = framesOf(memberOf(thrown, 'stack'), message)
  let cause = causeOf(thrown)
  // Each child run wraps an error twice, and programs decide by the innermost one.
  for (let left = chainMax === 2 ? SKIPPED_MAX : 0; left > 0; left--)
    cause = causeOf(cause) ?? cause
  return {
    name: shortened(name, NAME_CHARACTERS_MAX),
    message: shortened(message, MESSAGE_CHARACTERS_MAX),
    ...factsOf(thrown),
    ...(stack !== '' && { stack }),
    ...(cause !== undefined && chainMax > 1 && { cause: storedError(cause, chainMax - 1) }),
  }
}

/**
 * Applies the limits of {@link storedError} to an error that another process has sent. Returns
 * undefined if the value is not such an error.
 */
export function checkedStoredError(
  given: unknown,
  chainMax: number = CHAIN_MAX,
): StoredError | undefined {
  const { cause: next, message, name, stack } = (given ?? {}) as Record<string, unknown>
  if (typeof name !== 'string' || typeof message !== 'string') return undefined
  const cause = chainMax > 1 ? checkedStoredError(next, chainMax - 1) : undefined
  return {
    name: shortened(name, NAME_CHARACTERS_MAX),
    message: shortened(message, MESSAGE_CHARACTERS_MAX),
    ...wellFormed(factsOf(given)),
    ...(typeof stack === 'string' && { stack: shortened(stack, STACK_CHARACTERS_MAX) }),
    ...(cause !== undefined && { cause }),
  }
}

/** Returns the error for a caller, to whom the stack traces of another process are of no use. */
export function withoutStacks({ cause, stack: _, ...rest }: StoredError): StoredError {
  return cause === undefined ? rest : { ...rest, cause: withoutStacks(cause) }
}

export function restoredError(stored: StoredError): RestoredError {
  const { cause, message, numericCode: code, ...facts } = stored
  const error = new Error(message, cause && { cause: restoredError(cause) })
  const members = code === undefined ? facts : { ...facts, code }
  return Object.assign(error, members as Facts, { stack: stackOf(stored) })
}

/** Formats an error with its stack trace, followed by its causes. */
export function storedErrorText(stored: StoredError): string {
  const { cause } = stored
  return stackOf(stored) + (cause === undefined ? '' : `\nCaused by: ${storedErrorText(cause)}`)
}

/**
 * Returns the error of a chain that says what is wrong, which is normally the innermost one. It
 * takes a thrown value or a stored error, and never throws. Of a cause, it returns only the name
 * and the message without its values, because the result goes into measurements and alerts.
 */
export function innermostCause(thrown: unknown): unknown {
  let shown = thrown
  let cause = causeOf(thrown)
  for (let left = SKIPPED_MAX; left > 0 && cause !== undefined; left--) {
    if (saysMore(memberOf(cause, 'message'), describeThrown(shown).message)) shown = cause
    cause = causeOf(cause)
  }
  if (Object.is(shown, thrown)) return thrown
  const { message, name } = describeThrown(shown)
  return { name, message: withoutValues(message) }
}

function saysMore(inner: unknown, outer: string): boolean {
  // A cause may be mere data, such as the body of a request, which is stored as its JSON.
  if (typeof inner !== 'string' || /^(?:\{|\[[[{"\d\s]|$)/.test(inner)) return false
  // Only the error that `fetch` wraps around this one names the URL.
  if (inner === 'Invalid URL') return false
  // The cause of a timeout is only the abort that has enforced it.
  if (/timed out|timeout$/i.test(outer)) return false
  const quotedAt = outer.indexOf(inner)
  return quotedAt < 0 || quotedAt > QUOTED_WITHIN
}

/** Returns the members by which programs tell errors apart. */
function factsOf(error: unknown): Facts {
  const facts: Record<string, unknown> = {}
  for (const name of ['code', 'rpcCode', 'status', 'statusCode']) {
    // A stored error has its number in another member, and so may a restored one.
    const value =
      memberOf(error, name) ?? (name === 'code' ? numberIn(error, 'numericCode') : undefined)
    if (Number.isFinite(value)) facts[name === 'code' ? 'numericCode' : name] = value
    else if (typeof value === 'string' && !name.endsWith('Code'))
      facts[name] = shortened(value, NAME_CHARACTERS_MAX)
  }
  if (memberOf(error, 'isPlain') === true) facts.isPlain = true
  const details = memberOf(error, 'details')
  if (details === undefined) return facts
  try {
    const json = encodeJson(details)
    facts.details = json.length > DETAILS_CHARACTERS_MAX ? NO_DETAILS : JSON.parse(json)
  } catch {
    facts.details = NO_DETAILS
  }
  return facts
}

/** PostgreSQL cannot read JSON with half of a surrogate pair. */
function wellFormed(facts: Facts): Facts {
  const escapes = /\\(?:(ud[89a-f]..)|.)/g
  return JSON.parse(JSON.stringify(facts).replace(escapes, (all, half) => (half ? '\ufffd' : all)))
}

function numberIn(error: unknown, name: string): number | undefined {
  const value = memberOf(error, name)
  return typeof value === 'number' ? value : undefined
}

function causeOf(error: unknown): unknown {
  return memberOf(error, 'cause') ?? memberOf(memberOf(error, 'errors'), '0')
}

function stackOf({ message, name, stack }: StoredError): string {
  return `${name}: ${message}${stack === undefined ? '' : `\n${stack}`}`
}

/** V8 begins a stack trace with the message, which may be long. Other engines do not. */
function framesOf(stack: unknown, message: string): string {
  if (typeof stack !== 'string') return ''
  const messageAt = message === '' ? -1 : stack.indexOf(message)
  const isAtStart = messageAt >= 0 && messageAt <= NAME_CHARACTERS_MAX
  const lineEnd = isAtStart ? stack.indexOf('\n', messageAt + message.length) : 0
  if (lineEnd === -1) return ''
  const start = stack.indexOf('\n    at ', lineEnd)
  const frames = start === -1 ? stack.slice(lineEnd).trimStart() : stack.slice(start + 1)
  if (frames.length <= STACK_CHARACTERS_MAX) return frames.toWellFormed()
  const lastLineEnd = frames.lastIndexOf('\n', STACK_CHARACTERS_MAX)
  return shortened(frames, lastLineEnd > 0 ? lastLineEnd : STACK_CHARACTERS_MAX)
}

function shortened(text: string, max: number): string {
  return text.slice(0, max).toWellFormed()
}

function memberOf(value: unknown, name: string): unknown {
  try {
    return (value as Readonly<Record<string, unknown>> | null | undefined)?.[name] ?? undefined
  } catch {
    // A getter or a proxy has thrown.
    return undefined
  }
}
