/**
 * The members of Standard Schema and Standard JSON Schema, version 1, that this package uses
 * (https://standardschema.dev).
 */

/** A schema of zod, valibot, arktype or any other library that implements Standard Schema. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1
    readonly validate: (value: unknown) => SchemaVerdict<Output> | Promise<SchemaVerdict<Output>>
    /** Used only for type inference. It is never read at run time. */
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

export type SchemaVerdict<Output = unknown> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly ReportedIssue[] }

export interface ReportedIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

type JsonObject = Readonly<Record<string, unknown>>

interface JsonSchemaSource {
  readonly jsonSchema?: {
    input(options: { readonly target: string; readonly libraryOptions?: object }): JsonObject
  }
}

/** The check does not require an object, because arktype schemas are functions. */
export function isStandardSchema(value: unknown): value is StandardSchema {
  return (
    typeof (value as Partial<StandardSchema> | undefined)?.['~standard']?.validate === 'function'
  )
}

/**
 * Returns the input that a schema accepts, as JSON Schema 2020-12. Returns undefined if the
 * schema's library does not support JSON Schema or cannot express any of this schema in it.
 */
export function jsonSchemaOf(schema: StandardSchema): JsonObject | undefined {
  const exact = convert(schema)
  if (exact !== undefined) return exact
  const partial = convert(schema, LENIENT)
  return Object.keys(partial ?? {}).length > 0 ? partial : undefined
}

/** These options make zod and arktype leave open a part that JSON Schema lacks, such as a date. */
const LENIENT = { unrepresentable: 'any', fallback: ({ base }: { base: unknown }) => base }

function convert(schema: StandardSchema, libraryOptions?: object): JsonObject | undefined {
  const { jsonSchema } = schema['~standard'] as JsonSchemaSource
  try {
    if (jsonSchema === undefined) return undefined
    const { $schema, ...described } = jsonSchema.input({
      target: 'draft-2020-12',
      ...(libraryOptions && { libraryOptions }),
    })
    return JSON.parse(JSON.stringify(described)) as JsonObject
  } catch {
    return undefined
  }
}
