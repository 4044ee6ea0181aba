/**
 * Why the members of a coordination group could not do what was asked. Nodes throw these errors,
 * and send them as a line of text like all others: `coordinationError` makes the same class of it
 * again, so that programs catch one class wherever they run.
 */
import { MpregError } from '../errors.ts'

/**
 * Nobody leads, because fewer than a majority of the members can reach one another. Nothing was
 * done.
 */
export class NoMajorityError extends MpregError {
  override readonly name = 'NoMajorityError'
  readonly code = 'no_majority'
  /** Members that the node which was asked can not reach. */
  readonly missing: readonly string[]

  constructor(message: string, options?: ErrorOptions) {
    super(message, options)
    this.missing = /out of reach: ([^)]+)\)/.exec(message)?.[1]?.split(', ') ?? []
  }
}

/**
 * The answer was not there in time, or the leader changed. The change may have been made, or may
 * still be.
 */
export class OutcomeUnknownError extends MpregError {
  override readonly name = 'OutcomeUnknownError'
  readonly code = 'outcome_unknown'
}

/** A key, value, name or option that can not be. */
export class CoordinationInputError extends MpregError {
  override readonly name = 'CoordinationInputError'
  readonly code = 'invalid_coordination_input'
}

/**
 * Changes that a watch asks for are not kept any more: read the present values, and watch from
 * their revision on.
 */
export class HistoryGoneError extends MpregError {
  override readonly name = 'HistoryGoneError'
  readonly code = 'history_gone'
}

/** The rules of `coordination_rights` do not let the caller do this. */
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
 * @param error as another node answered it.
 * @returns undefined: it is none of these
 */
export function coordinationError(error: unknown): MpregError | undefined {
  if (Object.values(CLASSES).some((known) => error instanceof known)) return error as MpregError
  const found = PATTERN.exec(error instanceof Error ? error.message : '')
  if (found === null) return undefined
  const [, name, message = ''] = found
  return new CLASSES[name as keyof typeof CLASSES](message, { cause: error })
}
