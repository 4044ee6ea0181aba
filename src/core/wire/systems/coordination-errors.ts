/**
 * The errors for operations that a coordination group could not perform. Nodes throw these errors
 * and send them as a line of text, like all other errors. `coordinationError` converts that text
 * back to the original class, so that applications catch the same class wherever they run.
 */
import { MpregError } from '../errors.ts'
import { UNREACHED_MEMBERS_TEXT } from '../fixed-texts.ts'

/**
 * There is no leader, because fewer than a majority of the members can reach one another. The
 * operation was not performed.
 */
export class NoMajorityError extends MpregError {
  override readonly name = 'NoMajorityError'
  readonly code = 'no_majority'
  /** The members that the queried node cannot reach. */
  readonly missing: readonly string[]

  constructor(message: string, options?: ErrorOptions) {
    super(message, options)
    this.missing = UNREACHED_MEMBERS_TEXT.read(message) ?? []
  }
}

/**
 * The response did not arrive in time, or the leader changed. The change may have been applied, or
 * may still be applied later.
 */
export class OutcomeUnknownError extends MpregError {
  override readonly name = 'OutcomeUnknownError'
  readonly code = 'outcome_unknown'
}

/** A key, value, name or option is invalid. */
export class CoordinationInputError extends MpregError {
  override readonly name = 'CoordinationInputError'
  readonly code = 'invalid_coordination_input'
}

/**
 * The changes that a watch asked for are no longer retained. Read the current values, and watch
 * from their revision.
 */
export class HistoryGoneError extends MpregError {
  override readonly name = 'HistoryGoneError'
  readonly code = 'history_gone'
}

/** The `coordination_rights` rules do not allow the caller to perform this operation. */
export class CoordinationDeniedError extends MpregError {
  override readonly name = 'CoordinationDeniedError'
  readonly code = 'coordination_denied'
}

const CLASSES = {
  NoMajorityError,
  OutcomeUnknownError,
  CoordinationInputError,
  HistoryGoneError,
  CoordinationDeniedError,
}
const PATTERN = new RegExp(`\\b(${Object.keys(CLASSES).join('|')}): (.*)`, 's')

/**
 * Converts an error to the matching coordination error class.
 * @param error The error as another node reported it.
 * @returns The converted error, or undefined if it is not a coordination error.
 */
export function coordinationError(error: unknown): MpregError | undefined {
  if (Object.values(CLASSES).some((known) => error instanceof known)) return error as MpregError
  const found = PATTERN.exec(error instanceof Error ? error.message : '')
  if (found === null) return undefined
  const [, name, message = ''] = found
  return new CLASSES[name as keyof typeof CLASSES](message, { cause: error })
}
