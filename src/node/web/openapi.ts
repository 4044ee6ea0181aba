/** Describes functions as an OpenAPI 3.1 document, whose schemas are JSON Schema 2020-12. */
import { type RpcSpec, schemaOfType } from '../../rpc/index.ts'

export interface Operation {
  readonly path: string
  readonly fun: string
  /** Undefined: nothing is known of its parameters and result. */
  readonly spec: RpcSpec | undefined
}

type Schema = Readonly<Record<string, unknown>>
type Parameter = RpcSpec['parameters'][number]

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
  return {
    openapi: '3.1.0',
    info: { title, version: '1' },
    paths: Object.fromEntries(operations.map((one) => [one.path, { post: operationOf(one) }])),
    components: { schemas: { Error: ERROR_SCHEMA }, securitySchemes: SECURITY_SCHEMES },
    security: needsToken ? [{ token: [] }, { apiKey: [] }] : [],
  }
}

function operationOf({ fun, spec }: Operation): object {
  const failures = Object.entries(FAILURES).map(([status, description]) => [
    status,
    { description, content: json({ $ref: '#/components/schemas/Error' }) },
  ])
  const parameters = spec?.parameters ?? []
  const result = spec === undefined ? {} : schemaOf(spec.return_spec, `${fun}:result`)
  return {
    operationId: fun,
    summary: spec?.doc.summary ?? fun,
    description: spec?.doc.description || undefined,
    tags: spec?.namespace ? [spec.namespace] : undefined,
    requestBody: {
      required: parameters.some(({ required }) => required),
      content: json(argumentsSchema(fun, parameters)),
    },
    responses: {
      200: { description: spec?.return_spec.doc || 'The result', content: json(result) },
      ...Object.fromEntries(failures),
    },
  }
}

/** An object of named arguments where each parameter has a name; else an array. */
function argumentsSchema(fun: string, parameters: readonly Parameter[]): Schema {
  const isPositional = ({ kind }: Parameter) =>
    kind === 'positional_only' || kind === 'var_positional'
  if (parameters.length === 0) return { type: 'array', items: {} }
  if (parameters.some(isPositional)) return positionalSchema(fun, parameters)
  const named = parameters.filter(({ kind }) => kind !== 'var_keyword')
  return {
    type: 'object',
    properties: Object.fromEntries(named.map((one) => [one.name, parameterSchema(fun, one)])),
    required: named.filter(({ required }) => required).map(({ name }) => name),
    additionalProperties: named.length < parameters.length,
  }
}

function positionalSchema(fun: string, parameters: readonly Parameter[]): Schema {
  const fixed = parameters.filter(({ kind }) => kind.startsWith('positional_'))
  return {
    type: 'array',
    prefixItems: fixed.length > 0 ? fixed.map((one) => parameterSchema(fun, one)) : undefined,
    minItems: fixed.filter(({ required }) => required).length,
    items: parameters.some(({ kind }) => kind === 'var_positional') ? {} : false,
  }
}

function parameterSchema(fun: string, parameter: Parameter): Schema {
  const { default: given, doc, name } = parameter
  const schema = schemaOf(parameter, `${fun}:parameter:${name}`)
  return { description: doc || undefined, default: given.json_value, ...schema }
}

/** @param place unique in the document */
function schemaOf({ json_schema, type_spec }: RpcSpec['return_spec'], place: string): Schema {
  if (json_schema === undefined) return schemaOfType(type_spec)
  // Its references begin at its own root. Without an `$id` they would begin at that of the document.
  const hasReferences = JSON.stringify(json_schema).includes('"$ref"')
  return hasReferences ? { $id: `urn:mpreg:${encodeURI(place)}`, ...json_schema } : json_schema
}

function json(schema: Schema): object {
  return { 'application/json': { schema } }
}
