/**
 * Checks a value with a schema of the program, and the error for one that does not fit. The error
 * crosses the wire with its paths.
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
   * To the wrong field, from the name of the parameter or from `payload`: `['order', 'items', 0,
   * 'count']`.
   */
  readonly path: readonly (string | number)[]
  readonly message: string
}

/**
 * As in HTTP. Functions may use the number for errors of their own: the details tell them apart.
 */
const UNPROCESSABLE = 422
const ISSUES_MAX = 20
const ISSUES_IN_MESSAGE = 3
/** Of a key or a message, which may repeat the value. */
const CHARACTERS_MAX = 200

/**
 * Arguments, a message of a queue or an event do not fit their schema. No function or handler has
 * got them.
 */
export class SchemaError extends RpcError {
  override readonly name = 'SchemaError'
  override readonly code = 'schema_mismatch'
  /** The first 20. */
  readonly issues: readonly SchemaIssue[]

  constructor(message: string, issues: readonly SchemaIssue[]) {
    super({ code: UNPROCESSABLE, message, details: { schema_issues: issues } })
    this.issues = issues
  }
}

/** The error that an answer describes; undefined for any other error. */
export function schemaErrorIn({ code, details, message }: RpcErrorObject): SchemaError | undefined {
  if (code !== UNPROCESSABLE) return undefined
  const { schema_issues: issues } = (details ?? {}) as { readonly schema_issues?: unknown }
  return Array.isArray(issues) ? new SchemaError(message, issues) : undefined
}

/** A checked value. The box keeps it apart from the promise of an asynchronous schema. */
export interface Conforming {
  readonly value: unknown
}

/**
 * The output of a schema for a value; a promise only if the schema is asynchronous.
 * @param root begins each path
 * @param what names the value in the error: "message for queue invoices"
 * @throws SchemaError, and whatever the schema throws
 */
export function conform(
  schema: StandardSchema,
  value: unknown,
  root: string,
  what: string,
): Conforming | Promise<Conforming> {
  const outcome = (verdict: SchemaVerdict): Conforming => {
    if (verdict.issues === undefined) return verdict
    // Not `map`: a library's list may be of a class of its own.
    const issues = Array.from(verdict.issues)
      .slice(0, ISSUES_MAX)
      .map((issue) => issueOf(root, issue))
    throw new SchemaError(`invalid ${what}: ${summary(issues, verdict.issues.length)}`, issues)
  }
  const verdict = schema['~standard'].validate(value)
  return isThenable(verdict) ? Promise.resolve(verdict).then(outcome) : outcome(verdict)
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
