/**
 * The published description of a function. `rpc_list` and `rpc_describe` show it, and it is part of
 * the function's catalog entry.
 */
import { jsonSchemaOf, type StandardSchema } from '../../base/index.ts'
import type { FunctionIdentity } from '../../wire/index.ts'
import type { Parameter, ParameterKind } from './parameters.ts'
import type { TypeSpec } from './type-spec.ts'

/**
 * The documentation of a function: either a docstring (a summary line, then `Args:` and `Returns:`
 * sections), or an object with those parts.
 */
export type DocInit =
  | string
  | {
      readonly summary: string
      readonly description?: string | undefined
      readonly params?: Readonly<Record<string, string>> | undefined
      readonly returns?: string | undefined
    }

export interface ExampleInit {
  readonly name: string
  readonly description?: string | undefined
  readonly request?: unknown
  readonly response?: unknown
}

export interface SpecDoc {
  readonly summary: string
  readonly description: string
  readonly param_docs: readonly { readonly name: string; readonly description: string }[]
  readonly return_doc: string
}

/**
 * An extra field that is present if the type is declared with a Standard Schema whose library can
 * produce JSON Schema.
 */
interface WithJsonSchema {
  readonly json_schema?: Readonly<Record<string, unknown>>
}

export interface SpecParameter extends WithJsonSchema {
  readonly name: string
  readonly kind: ParameterKind
  readonly type_spec: TypeSpec
  readonly required: boolean
  readonly default: {
    readonly has_default: boolean
    readonly encoding: 'none' | 'json'
    readonly json_value?: unknown
  }
  readonly doc: string
}

export interface RpcSpec {
  readonly identity: FunctionIdentity
  readonly namespace: string
  readonly doc: SpecDoc
  readonly parameters: readonly SpecParameter[]
  readonly return_spec: { readonly type_spec: TypeSpec; readonly doc: string } & WithJsonSchema
  readonly resources: readonly string[]
  readonly tags: readonly string[]
  readonly scope: string
  readonly capabilities: readonly string[]
  readonly examples: readonly ExampleInit[]
  readonly spec_version: '1'
  /** The SHA-256, in hex, of the canonical text of all other fields. */
  readonly spec_digest: string
}

export interface RpcSummary {
  readonly identity: FunctionIdentity
  readonly namespace: string
  readonly summary: string
  readonly parameter_count: number
  readonly required_parameter_count: number
  readonly return_type: TypeSpec
  readonly spec_version: '1'
  readonly spec_digest: string
  /** The function's capabilities other than `rpc`. The field is omitted if there are none. */
  readonly capabilities?: readonly string[]
}

interface SpecParts
  extends Omit<RpcSpec, 'doc' | 'parameters' | 'return_spec' | 'spec_version' | 'spec_digest'> {
  readonly parameters: readonly Parameter[]
  readonly returns: TypeSpec
  readonly resultSchema?: StandardSchema | undefined
  readonly doc: DocInit | undefined
}

/**
 * @param digest Returns the SHA-256, in hex, of the canonical text of the spec without its digest.
 */
export function buildSpec(
  parts: SpecParts,
  digest: (spec: Omit<RpcSpec, 'spec_digest'>) => string,
): RpcSpec {
  const doc = specDoc(parts.doc, parts.identity.name)
  const docOf = new Map(doc.param_docs.map((entry) => [entry.name, entry.description]))
  const spec: Omit<RpcSpec, 'spec_digest'> = {
    identity: parts.identity,
    namespace: parts.namespace,
    doc,
    parameters: parts.parameters.map((p) => ({
      name: p.name,
      kind: p.kind,
      type_spec: p.type,
      required: p.required,
      default: p.hasDefault
        ? { has_default: true, encoding: 'json', json_value: p.default }
        : { has_default: false, encoding: 'none' },
      doc: docOf.get(p.name) ?? p.doc,
      ...described(p.schema),
    })),
    return_spec: {
      type_spec: parts.returns,
      doc: doc.return_doc,
      ...described(parts.resultSchema),
    },
    resources: [...parts.resources].sort(),
    tags: [...parts.tags].sort(),
    scope: parts.scope,
    capabilities: [...parts.capabilities].sort(),
    examples: parts.examples.map(({ name, description = '', request, response }) => ({
      name,
      description,
      ...(request == null ? {} : { request }),
      ...(response == null ? {} : { response }),
    })),
    spec_version: '1',
  }
  return { ...spec, parameters: spec.parameters.map(withoutNullDefault), spec_digest: digest(spec) }
}

function described(schema: StandardSchema | undefined): WithJsonSchema {
  const json_schema = schema && jsonSchemaOf(schema)
  return json_schema === undefined ? {} : { json_schema }
}

/**
 * A default of null is included in the digest, but omitted from the published spec, like every
 * empty field.
 */
function withoutNullDefault(parameter: SpecParameter): SpecParameter {
  if (parameter.default.json_value !== null) return parameter
  return { ...parameter, default: { has_default: true, encoding: 'json' } }
}

export function summaryOf(spec: RpcSpec): RpcSummary {
  // Every function has the `rpc` capability, so listing it adds no information.
  const capabilities = spec.capabilities.filter((capability) => capability !== 'rpc')
  return {
    identity: spec.identity,
    namespace: spec.namespace,
    summary: spec.doc.summary,
    parameter_count: spec.parameters.length,
    required_parameter_count: spec.parameters.filter((p) => p.required).length,
    return_type: spec.return_spec.type_spec,
    spec_version: spec.spec_version,
    spec_digest: spec.spec_digest,
    ...(capabilities.length > 0 && { capabilities }),
  }
}

function specDoc(init: DocInit | undefined, name: string): SpecDoc {
  if (typeof init === 'object') {
    const params = Object.entries(init.params ?? {}).map(([param, description]) => ({
      name: param,
      description,
    }))
    return {
      summary: init.summary,
      description: init.description ?? '',
      param_docs: params,
      return_doc: init.returns ?? '',
    }
  }
  return parseDoc(init ?? '', name)
}

/**
 * Parses a docstring: a summary line, a description, an `Args:` section of `name: text` lines, and
 * a `Returns:` section.
 */
function parseDoc(text: string, name: string): SpecDoc {
  const lines = text.split('\n').map((line) => line.trim())
  const first = lines.findIndex((line) => line !== '')
  if (first < 0)
    return { summary: name.replaceAll('_', ' '), description: '', param_docs: [], return_doc: '' }
  const description: string[] = []
  const params: { name: string; description: string }[] = []
  const returns: string[] = []
  let section: 'description' | 'params' | 'returns' = 'description'
  for (const line of lines.slice(first + 1)) {
    if (line === '') continue
    if (/^(?:args|arguments|parameters):$/i.test(line)) section = 'params'
    else if (/^returns?:$/i.test(line)) section = 'returns'
    else if (section === 'description') description.push(line)
    else if (section === 'returns') returns.push(line)
    else {
      const colon = line.indexOf(':')
      const last = params.at(-1)
      if (colon > 0)
        params.push({
          name: line.slice(0, colon).split(/\s/)[0] as string,
          description: line.slice(colon + 1).trim(),
        })
      else if (last !== undefined) last.description = `${last.description} ${line}`
    }
  }
  return {
    summary: lines[first] as string,
    description: description.join(' '),
    param_docs: params,
    return_doc: returns.join(' '),
  }
}
