/**
 * One declaration of a frame, which provides its static type, a compiled validator and its JSON
 * Schema. Unknown extra fields are allowed everywhere, as the wire protocol requires.
 */
import { type Static, type TSchema, Type } from 'typebox'
import { Compile } from 'typebox/compile'
import { FrameError } from '../errors.ts'

export interface FrameSchema<T> {
  /** The JSON Schema of the frame. */
  readonly schema: TSchema
  check(value: unknown): value is T
  /**
   * Validates the value and returns it with its type.
   * @throws {FrameError} If the value is invalid. The error names the first invalid field.
   */
  parse(value: unknown): T
}

/**
 * Creates a frame schema. Its validator is compiled on first use, so that a process pays only for
 * the frame types that it receives.
 */
export function frameSchema<S extends TSchema>(schema: S): FrameSchema<Static<S>> {
  let compiled: ReturnType<typeof Compile<S>> | undefined
  const validator = () => (compiled ??= Compile(schema))
  return {
    schema,
    check: (value): value is Static<S> => validator().Check(value),
    parse(value) {
      if (validator().Check(value)) return value as Static<S>
      throw toFrameError(validator().Errors(abridged(value, schema)))
    },
  }
}

/**
 * The maximum number of list elements that are searched to locate an error. Locating an error takes
 * a hundred times as long as detecting that there is one.
 */
const ELEMENTS_MAX = 1000

/**
 * Returns a copy of the value in which the lists that the schema describes are truncated to
 * ELEMENTS_MAX elements.
 */
function abridged(value: unknown, schema: TSchema): unknown {
  const {
    anyOf = [],
    items,
    properties = {},
  } = schema as Partial<
    Record<'anyOf', TSchema[]> & Record<'items', TSchema> & Record<'properties', object>
  >
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) {
    return items === undefined
      ? value
      : value.slice(0, ELEMENTS_MAX).map((element) => abridged(element, items))
  }
  const members = Object.entries(properties)
  if (anyOf.length === 0 && members.length === 0) return value
  let short: unknown = value
  for (const branch of anyOf) short = abridged(short, branch)
  const cut: Record<string, unknown> = { ...(short as object) }
  for (const [name, member] of members)
    if (name in cut) cut[name] = abridged(cut[name], member as TSchema)
  return cut
}

interface SchemaError {
  readonly keyword: string
  readonly schemaPath: string
  readonly instancePath: string
  readonly params: object
}

/**
 * Builds a single FrameError for the first validation error. For a union, the validator reports
 * every branch that did not match, so those errors are combined.
 */
function toFrameError(errors: readonly SchemaError[]): FrameError {
  const first = errors[0]
  if (first === undefined)
    return new FrameError('', `has a mistake beyond the first ${ELEMENTS_MAX} elements of a list`)
  const union = errors.find(
    (error) =>
      error.keyword === 'anyOf' && first.schemaPath.startsWith(`${error.schemaPath}/anyOf/`),
  )
  if (union === undefined) return new FrameError(fieldPath(first), predicate(first))
  const inside = errors.filter((error) => error.schemaPath.startsWith(`${union.schemaPath}/anyOf/`))
  if (
    inside.every(
      (error) =>
        error.instancePath === union.instancePath &&
        (error.keyword === 'type' || error.keyword === 'const'),
    )
  ) {
    return new FrameError(
      fieldPath(union),
      `must be ${[...new Set(inside.map(wanted))].join(' or ')}`,
    )
  }
  // The branches of the union are distinguished by a tag. Report the errors of the branch whose tag
  // matches, or else the invalid tag itself.
  const branchOf = (error: SchemaError) =>
    error.schemaPath.slice(union.schemaPath.length).split('/')[2]
  const tags = inside.filter((error) => error.keyword === 'const')
  const meant = inside.find((error) => !tags.some((tag) => branchOf(tag) === branchOf(error)))
  if (meant !== undefined)
    return toFrameError(inside.filter((error) => branchOf(error) === branchOf(meant)))
  const tag = tags[0] ?? first
  return new FrameError(fieldPath(tag), `must be ${tags.map(wanted).join(' or ')}`)
}

function fieldPath(error: SchemaError): string {
  const path = error.instancePath.slice(1).replaceAll('/', '.')
  const missing = (error.params as { requiredProperties?: readonly string[] })
    .requiredProperties?.[0]
  return [path, missing].filter(Boolean).join('.')
}

function predicate(error: SchemaError): string {
  const limit = LIMITS[error.keyword]?.((error.params as { limit: number }).limit)
  if (limit !== undefined) return `must ${limit}`
  return error.keyword === 'required' ? 'is required' : `must be ${wanted(error)}`
}

const LIMITS: Readonly<Record<string, (limit: number) => string>> = {
  maxLength: (limit) => `be at most ${limit} characters`,
  minLength: (limit) => `be at least ${limit} ${limit === 1 ? 'character' : 'characters'}`,
  maxItems: (limit) => `have at most ${limit} elements`,
  minItems: (limit) => `have at least ${limit} ${limit === 1 ? 'element' : 'elements'}`,
  maximum: (limit) => `be at most ${limit}`,
  minimum: (limit) => `be at least ${limit}`,
  exclusiveMaximum: (limit) => `be below ${limit}`,
  exclusiveMinimum: (limit) => `be above ${limit}`,
}

const KINDS: Readonly<Record<string, string>> = {
  string: 'a string',
  number: 'a number',
  integer: 'an integer',
  boolean: 'true or false',
  array: 'an array',
  object: 'an object',
  null: 'null',
}

function wanted({ params }: SchemaError): string {
  const { type, allowedValue, allowedValues } = params as {
    type?: string
    allowedValue?: unknown
    allowedValues?: readonly unknown[]
  }
  if (allowedValues !== undefined)
    return allowedValues.map((value) => JSON.stringify(value)).join(' or ')
  return (type === undefined ? JSON.stringify(allowedValue) : KINDS[type]) ?? 'what its schema says'
}

export const Nullable = <S extends TSchema>(schema: S) => Type.Union([schema, Type.Null()])
/** Optional on the wire, and `null` means the same as absent. */
export const Maybe = <S extends TSchema>(schema: S) => Type.Optional(Nullable(schema))
/**
 * A JSON object with arbitrary members. It is cheaper to validate than a record type, which would
 * visit every key.
 */
export const FreeObject = Type.Object({})
/**
 * A name or an id. The length is limited because these are compared, displayed and stored in many
 * places. Real ones are far shorter.
 */
export const Name = Type.String({ maxLength: 1024 })
/**
 * A correlation id. The length is limited because the response repeats the id and must still have
 * room for the rest.
 */
export const CorrelationId = Type.String({ maxLength: 1024 })
