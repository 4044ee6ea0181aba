/** Describes functions as an OpenAPI 3.1 document, whose schemas are JSON Schema 2020-12. */
import { unescape as unescapeUrl } from 'node:querystring'
import { type RpcSpec, schemaOfType } from '../../../core/rpc/index.ts'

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
/**
 * Matches the start of each reference, and captures the name of a definition that it points into.
 */
const REFERENCES = /"\$ref":"#(?:\/\$defs\/([^/"]+))?/g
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
  /** The path that a reverse proxy has removed, or an empty string. */
  readonly prefix: string
}): object {
  const { needsToken, operations, prefix, title } = api
  const schemas = new Schemas()
  return {
    openapi: '3.1.0',
    info: { title, version: '1' },
    servers: prefix === '' ? undefined : [{ url: prefix }],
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
   * references are rewritten. Each of its `$defs` becomes a component too, because many tools
   * ignore whatever stands beside a `$ref`.
   */
  of({ json_schema, type_spec }: RpcSpec['return_spec'], title: string): Schema {
    if (json_schema === undefined) return schemaOfType(type_spec)
    const text = JSON.stringify(json_schema)
    if (!text.includes(REFERENCE)) return json_schema
    const root = this.#reserve(title)
    const names = new Map(
      Object.keys(json_schema.$defs ?? {}).map((key) => [key, this.#reserve(`${title}.${key}`)]),
    )
    const rewritten = text.replace(REFERENCES, (_, segment?: string) => {
      const name = segment === undefined ? root : (names.get(segment) ?? names.get(keyIn(segment)))
      return `${REFERENCE}/components/schemas/${name ?? root}`
    })
    const {
      $id: _,
      $defs,
      ...moved
    } = JSON.parse(rewritten) as Schema & { $defs: Record<string, Schema> }
    this.components[root] = moved
    for (const [key, name] of names) this.components[name] = $defs[key] as Schema
    return { $ref: `#/components/schemas/${root}` }
  }

  /** Returns an unused component name that resembles the title. */
  #reserve(title: string): string {
    let name = title.replace(/[^\w.-]/g, '_')
    while (Object.hasOwn(this.components, name)) name += '_'
    this.components[name] = {}
    return name
  }
}

/** Decodes one segment of a JSON Pointer in a URL (RFC 6901, section 6). */
function keyIn(segment: string): string {
  return unescapeUrl(segment).replaceAll('~1', '/').replaceAll('~0', '~')
}

function json(schema: Schema): object {
  return { 'application/json': { schema } }
}
