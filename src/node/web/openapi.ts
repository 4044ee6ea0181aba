/** Describes functions as an OpenAPI 3.1 document, whose schemas are JSON Schema 2020-12. */
import { type RpcSpec, schemaOfType } from '../../rpc/index.ts'

export interface Operation {
  readonly path: string
  readonly fun: string
  /** Undefined if nothing is known about the function's parameters and result. */
  readonly spec: RpcSpec | undefined
}

type Schema = Readonly<Record<string, unknown>>
type Parameter = RpcSpec['parameters'][number]
type SchemaOf = (parameter: Parameter) => Schema

/** The JSON text with which a reference inside a schema begins. */
const REFERENCE = '"$ref":"#'
const ERROR_SCHEMA = {
  type: 'object',
  required: ['error'],
  properties: {
    error: {
      type: 'object',
      required: ['code', 'message'],
      properties: { code: { type: 'string' }, message: { type: 'string' }, details: {} },
    },
  },
}
const FAILURES = {
  400: 'The arguments do not fit the function',
  401: 'The token is missing or unknown',
  403: 'The token may not call the function',
  413: 'The body is too large',
  422: 'An argument does not fit its schema',
  503: 'No node can run the function now. It has not run',
  504: 'The function did not end in time',
  default: 'The function failed',
}
const SECURITY_SCHEMES = {
  token: { type: 'http', scheme: 'bearer' },
  apiKey: { type: 'apiKey', in: 'header', name: 'X-API-Key' },
}

export function openApiDocument(api: {
  readonly title: string
  readonly needsToken: boolean
  readonly operations: readonly Operation[]
}): object {
  const { needsToken, operations, title } = api
  const schemas = new Schemas()
  return {
    openapi: '3.1.0',
    info: { title, version: '1' },
    paths: Object.fromEntries(
      operations.map((one) => [one.path, { post: operationOf(one, schemas) }]),
    ),
    components: { schemas: schemas.components, securitySchemes: SECURITY_SCHEMES },
    security: needsToken ? [{ token: [] }, { apiKey: [] }] : [],
  }
}

function operationOf({ fun, spec }: Operation, schemas: Schemas): object {
  const failures = Object.entries(FAILURES).map(([status, description]) => [
    status,
    { description, content: json({ $ref: '#/components/schemas/Error' }) },
  ])
  const parameters = spec?.parameters ?? []
  const result = spec === undefined ? {} : schemas.of(spec.return_spec, `${fun}.result`)
  const parameterSchema = (parameter: Parameter): Schema => ({
    description: parameter.doc || undefined,
    default: parameter.default.json_value,
    ...schemas.of(parameter, `${fun}.${parameter.name}`),
  })
  return {
    operationId: fun,
    summary: spec?.doc.summary ?? fun,
    description: spec?.doc.description || undefined,
    tags: spec?.namespace ? [spec.namespace] : undefined,
    requestBody: {
      required: parameters.some(({ required }) => required),
      content: json(argumentsSchema(parameters, parameterSchema)),
    },
    responses: {
      200: { description: spec?.return_spec.doc || 'The result', content: json(result) },
      ...Object.fromEntries(failures),
    },
  }
}

/**
 * Describes the arguments as an object if every parameter can be passed by name, and otherwise as
 * an array.
 */
function argumentsSchema(parameters: readonly Parameter[], parameterSchema: SchemaOf): Schema {
  const isPositional = ({ kind }: Parameter) =>
    kind === 'positional_only' || kind === 'var_positional'
  if (parameters.length === 0) return { type: 'array', items: {} }
  if (parameters.some(isPositional)) return positionalSchema(parameters, parameterSchema)
  const named = parameters.filter(({ kind }) => kind !== 'var_keyword')
  return {
    type: 'object',
    properties: Object.fromEntries(named.map((one) => [one.name, parameterSchema(one)])),
    required: named.filter(({ required }) => required).map(({ name }) => name),
    additionalProperties: named.length < parameters.length,
  }
}

function positionalSchema(parameters: readonly Parameter[], parameterSchema: SchemaOf): Schema {
  const fixed = parameters.filter(({ kind }) => kind.startsWith('positional_'))
  return {
    type: 'array',
    prefixItems: fixed.length > 0 ? fixed.map(parameterSchema) : undefined,
    minItems: fixed.filter(({ required }) => required).length,
    items: parameters.some(({ kind }) => kind === 'var_positional') ? {} : false,
  }
}

/**
 * Builds the schemas of parameters and results, and collects those that go under the document's
 * `components`.
 */
class Schemas {
  readonly components: Record<string, Schema> = { Error: ERROR_SCHEMA }

  /**
   * A schema's references are relative to its own root, but tools resolve them against the
   * document's root. A schema that contains references is therefore moved to `components`, and its
   * references are rewritten.
   */
  of({ json_schema, type_spec }: RpcSpec['return_spec'], title: string): Schema {
    if (json_schema === undefined) return schemaOfType(type_spec)
    const text = JSON.stringify(json_schema)
    if (!text.includes(REFERENCE)) return json_schema
    let name = title.replace(/[^\w.-]/g, '_')
    while (Object.hasOwn(this.components, name)) name += '_'
    const place = `/components/schemas/${name}`
    const { $id: _, ...moved } = JSON.parse(text.replaceAll(REFERENCE, REFERENCE + place)) as Schema
    this.components[name] = moved
    return { $ref: `#${place}` }
  }
}

function json(schema: Schema): object {
  return { 'application/json': { schema } }
}
