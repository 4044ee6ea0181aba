/**
 * Validates a value against an application's schema, and defines the error for a value that does
 * not match. The error is sent over the wire together with the paths of its issues.
 */
import {
  isThenable,
  type ReportedIssue,
  type SchemaVerdict,
  type StandardSchema,
} from '../base/index.ts'
import { RpcError, type RpcErrorObject } from './errors.ts'

export interface SchemaIssue {
  /**
   * The path to the invalid field, starting with the parameter name or `payload`, such as
   * `['order', 'items', 0, 'count']`.
   */
  readonly path: readonly (string | number)[]
  readonly message: string
}

/**
 * The error code for a schema mismatch, borrowed from HTTP. Functions may use the same code for
 * their own errors, so a schema error is recognised by its details.
 */
const UNPROCESSABLE = 422
const ISSUES_MAX = 20
const ISSUES_IN_MESSAGE = 3
/**
 * The maximum length of a key or message in an issue. Either may quote the value, so they are
 * truncated.
 */
const CHARACTERS_MAX = 200

/**
 * Call arguments, a queue message or an event did not match their schema. They were not passed to
 * any function or handler.
 */
export class SchemaError extends RpcError {
  override readonly name = 'SchemaError'
  override readonly code = 'schema_mismatch'
  /** The validation issues, limited to the first 20. */
  readonly issues: readonly SchemaIssue[]

  constructor(message: string, issues: readonly SchemaIssue[]) {
    super({ code: UNPROCESSABLE, message, details: { schema_issues: issues } })
    this.issues = issues
  }
}

/** Returns the SchemaError that an error response describes, or undefined for any other error. */
export function schemaErrorIn({ code, details, message }: RpcErrorObject): SchemaError | undefined {
  if (code !== UNPROCESSABLE) return undefined
  const { schema_issues: issues } = (details ?? {}) as { readonly schema_issues?: unknown }
  return Array.isArray(issues) ? new SchemaError(message, issues) : undefined
}

/**
 * A validated value. It is wrapped in an object so that it cannot be confused with the promise from
 * an asynchronous schema.
 */
export interface Conforming {
  readonly value: unknown
}

/**
 * Validates a value and returns the schema's output. The result is a promise only if the schema is
 * asynchronous. Errors thrown by the schema itself are passed on.
 * @param root The first element of each issue's path.
 * @param what Describes the value in the error message, such as "message for queue invoices".
 * @throws {SchemaError} If the value does not match the schema.
 */
function conform(
  schema: StandardSchema,
  value: unknown,
  root: string,
  what: string,
): Conforming | Promise<Conforming> {
  const outcome = (verdict: SchemaVerdict): Conforming => {
    if (verdict.issues === undefined) return verdict
    // Copy the issues to a plain array before mapping them, because a library may return its own
    // Array subclass.
    const issues = Array.from(verdict.issues)
      .slice(0, ISSUES_MAX)
      .map((issue) => issueOf(root, issue))
    throw new SchemaError(`invalid ${what}: ${summary(issues, verdict.issues.length)}`, issues)
  }
  const verdict = schema['~standard'].validate(value)
  return isThenable(verdict) ? Promise.resolve(verdict).then(outcome) : outcome(verdict)
}

/**
 * Like {@link conform}, for a value that has travelled as JSON. JSON turns a value that was left
 * out into null, so a null that the schema refuses is tried as undefined. If both are refused, the
 * error is the one about null.
 */
export function conformReceived(
  schema: StandardSchema,
  value: unknown,
  root: string,
  what: string,
): Conforming | Promise<Conforming> {
  if (value !== null) return conform(schema, value, root, what)
  return recovering(
    () => conform(schema, null, root, what),
    (refusal) =>
      recovering(
        () => conform(schema, undefined, root, what),
        () => {
          throw refusal
        },
      ),
  )
}

/** Works like `try` and `catch`, whether the attempt is synchronous or not. */
function recovering(
  attempt: () => Conforming | Promise<Conforming>,
  recover: (error: unknown) => Conforming | Promise<Conforming>,
): Conforming | Promise<Conforming> {
  try {
    const outcome = attempt()
    return isThenable(outcome) ? outcome.then(undefined, recover) : outcome
  } catch (error) {
    return recover(error)
  }
}

function issueOf(root: string, { message, path = [] }: ReportedIssue): SchemaIssue {
  const keys = Array.from(path, (step) => (typeof step === 'object' ? step.key : step))
  return {
    path: [root, ...keys.map((key) => (typeof key === 'number' ? key : shortened(String(key))))],
    message: shortened(message),
  }
}

function summary(issues: readonly SchemaIssue[], count: number): string {
  const shown = issues
    .slice(0, ISSUES_IN_MESSAGE)
    .map(({ message, path }) => `${path.join('.')}: ${message}`)
  if (count > shown.length) shown.push(`and ${count - shown.length} more`)
  return shown.join('; ')
}

function shortened(text: string): string {
  const line = text.slice(0, CHARACTERS_MAX).replace(/\s+/g, ' ')
  return text.length > CHARACTERS_MAX ? `${line}…` : line
}
