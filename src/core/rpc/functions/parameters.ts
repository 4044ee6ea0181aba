/**
 * The parameters of a function, either declared or read from its source, and the binding of a
 * call's arguments to them.
 *
 * A Python caller may write `add(1, b=2)`. JavaScript has no keyword arguments, so they are put in
 * position by parameter name. Errors use Python's wording, because callers in both languages see
 * them.
 */
import {
  counted,
  isStandardSchema,
  isThenable,
  jsonSchemaOf,
  type StandardSchema,
} from '../../base/index.ts'
import { parseJson, RawJson } from '../../wire/index.ts'
import { ANY, accepts, type TypeInit, type TypeSpec, typeSpecOf } from './type-spec.ts'

export type ParameterKind =
  'positional_only' | 'positional_or_keyword' | 'var_positional' | 'keyword_only' | 'var_keyword'

/**
 * One declared parameter: a type name (`int`, `list[str]`), a JSON Schema that may have `default`
 * and `description`, or a Standard Schema.
 */
export type ParameterInit =
  | TypeInit
  | {
      readonly type?: TypeInit
      readonly kind?: ParameterKind
      readonly default?: unknown
      readonly doc?: string
    }

export interface Parameter {
  readonly name: string
  readonly kind: ParameterKind
  readonly type: TypeSpec
  readonly required: boolean
  readonly hasDefault: boolean
  readonly default: unknown
  readonly doc: string
  /**
   * The schema that validates the argument instead of `type`. It also runs if the argument is
   * missing.
   */
  readonly schema?: StandardSchema
}

/** Thrown if the arguments do not match the parameters or have the wrong type. */
export class ArgumentError extends Error {
  override readonly name = 'TypeError'
  readonly code = 'invalid_arguments'
}

/**
 * @param own The parameters in the function's source. A default there, as in `(limit = 10)`, makes
 *   the declared parameter optional.
 */
export function declaredParameters(
  init: Readonly<Record<string, ParameterInit>>,
  own: readonly Parameter[] = [],
): Parameter[] {
  return Object.entries(init).map(([name, given], index) => {
    if (isStandardSchema(given)) return schemaParameter(name, given)
    const whole =
      typeof given === 'object'
        ? (given as { kind?: ParameterKind; default?: unknown; doc?: string; description?: string })
        : {}
    const nested =
      typeof given === 'object' &&
      'type' in given &&
      ('kind' in given || 'doc' in given || typeof given.type === 'object')
    const kind = whole.kind ?? 'positional_or_keyword'
    const hasDefault = 'default' in whole
    const inSource = own[index]
    const isOptional =
      hasDefault || (inSource?.kind === 'positional_or_keyword' && !inSource.required)
    return {
      name,
      kind,
      type: typeSpecOf(nested ? (given as { type: TypeInit }).type : (given as TypeInit)),
      required: !isOptional && kind !== 'var_positional' && kind !== 'var_keyword',
      hasDefault,
      default: whole.default,
      doc: whole.doc ?? whole.description ?? '',
    }
  })
}

function schemaParameter(name: string, schema: StandardSchema): Parameter {
  const takesUndefined = acceptsSynchronously(schema, undefined)
  const description = jsonSchemaOf(schema)?.description
  return {
    name,
    kind: 'positional_or_keyword',
    type: typeSpecOf(schema),
    required: !(takesUndefined ?? isMarkedOptional(schema)),
    hasDefault: false,
    default: undefined,
    doc: typeof description === 'string' ? description : '',
    schema,
  }
}

/**
 * Returns whether a schema accepts a value synchronously. Returns false if the schema throws, and
 * undefined if it is asynchronous.
 */
function acceptsSynchronously(schema: StandardSchema, value: unknown): boolean | undefined {
  try {
    const verdict = schema['~standard'].validate(value)
    if (!isThenable(verdict)) return verdict.issues === undefined
    verdict.then(undefined, () => {})
    return undefined
  } catch {
    return false
  }
}

/**
 * Standard Schema cannot say whether a value is optional without validating one. For asynchronous
 * schemas, this reads the marks of zod and valibot instead. It affects only the description.
 */
function isMarkedOptional(schema: StandardSchema): boolean {
  const { _zod, type } = schema as { _zod?: { optin?: string }; type?: unknown }
  return _zod?.optin !== undefined || type === 'optional' || type === 'nullish'
}

/**
 * Reads the parameters from a function's source. Returns undefined if the source does not show
 * their names, as with native functions, bound functions and destructuring. Their types are
 * unknown, and the function applies its own defaults.
 */
export function parametersOf(fn: (...args: never[]) => unknown): Parameter[] | undefined {
  const list = parameterList(Function.prototype.toString.call(fn))
  if (list === undefined) return undefined
  const parameters: Parameter[] = []
  for (const item of list) {
    const match = /^(\.\.\.)?\s*([\p{ID_Start}$_][\p{ID_Continue}$]*)\s*(=)?/u.exec(item)
    if (match === null) return undefined
    const [, rest, name = '', hasDefault] = match
    parameters.push({
      name,
      kind: rest === undefined ? 'positional_or_keyword' : 'var_positional',
      type: ANY,
      required: rest === undefined && hasDefault === undefined,
      hasDefault: false,
      default: undefined,
      doc: '',
    })
  }
  return parameters
}

/** Splits the text between a function's parentheses at its top-level commas. */
export function parameterList(source: string): string[] | undefined {
  const text = source.replace(/\/\*[\s\S]*?\*\/|\/\/[^\n]*/g, '')
  const arrow = /^(?:async\s+)?([\p{ID_Start}$_][\p{ID_Continue}$]*)\s*=>/u.exec(text)
  if (arrow !== null) return [arrow[1] as string]
  const head = /^(?:async\s*)?(?:function\b\s*\*?\s*[^\s(]*|[^\s(=]*)\s*\(/.exec(text)
  if (head === null || text.startsWith('class')) return undefined
  const list = enclosedText(text, head[0].length)
  return list === undefined || text.includes('[native code]') ? undefined : list
}

/**
 * Returns the comma-separated items from `start` up to the closing parenthesis, or undefined if
 * there is no such parenthesis.
 */
function enclosedText(text: string, start: number): string[] | undefined {
  const items: string[] = []
  let depth = 0
  let from = start
  for (let i = start; i < text.length; i++) {
    const c = text[i] as string
    if (QUOTES.includes(c)) i = stringEnd(text, i)
    else if (OPENING.includes(c)) depth++
    else if (depth === 0 && (c === ',' || c === ')')) {
      const item = text.slice(from, i).trim()
      if (c === ',' || item !== '') items.push(item)
      if (c === ')') return items
      from = i + 1
    } else if (CLOSING.includes(c)) depth--
  }
  return undefined
}

const QUOTES = `"'\``
const OPENING = '([{'
const CLOSING = ')]}'

/** Returns the index of the quote that closes the string literal at `start`. */
function stringEnd(text: string, start: number): number {
  const quote = text[start] as string
  let end = text.indexOf(quote, start + 1)
  while (end > 0 && text[end - 1] === '\\') end = text.indexOf(quote, end + 1)
  return end < 0 ? text.length : end
}

/** A summary of a function's parameters, computed once at registration. */
export interface Signature {
  readonly fun: string
  /**
   * Whether the parameters were declared. If not, their names come from the source and JavaScript's
   * rules apply: any number of arguments is accepted, and missing ones are `undefined`.
   */
  readonly isDeclared: boolean
  /**
   * The parameters, or undefined if they are unknown. In that case any positional arguments are
   * accepted.
   */
  readonly parameters: readonly Parameter[] | undefined
  readonly positional: readonly Parameter[]
  readonly requiredCount: number
  readonly takesRest: boolean
  /**
   * Whether any parameter needs its argument checked or filled in. If not, a call with only
   * positional arguments needs no binding.
   */
  readonly careful: boolean
}

export function signatureOf(
  fun: string,
  parameters: readonly Parameter[] | undefined,
  isDeclared: boolean,
): Signature {
  const positional = (parameters ?? []).filter(
    (p) => p.kind === 'positional_only' || p.kind === 'positional_or_keyword',
  )
  return {
    fun,
    isDeclared,
    parameters,
    positional,
    requiredCount: isDeclared ? positional.filter((p) => p.required).length : 0,
    takesRest: !isDeclared || (parameters?.some((p) => p.kind === 'var_positional') ?? true),
    careful:
      parameters?.some(
        (p) =>
          p.type !== ANY || p.hasDefault || p.kind === 'keyword_only' || p.kind === 'var_keyword',
      ) ?? false,
  }
}

const NO_KWARGS: Readonly<Record<string, unknown>> = Object.freeze({})

/**
 * Returns the argument list with which to call the function. Keyword-only parameters and the
 * var-keyword parameter follow the positional ones, in declaration order.
 * @param raw Whether to leave `RawJson` values unparsed, for functions that only pass them on.
 * @throws {ArgumentError} If the arguments do not match the parameters.
 */
export function bindArguments(
  signature: Signature,
  args: readonly unknown[],
  kwargs: Readonly<Record<string, unknown>> = NO_KWARGS,
  raw = false,
): readonly unknown[] {
  let values = args
  let named = kwargs
  if (!raw) {
    if (args.some(isRaw)) values = args.map(parsedIfRaw)
    for (const key in kwargs) {
      if (!isRaw(kwargs[key])) continue
      named = Object.fromEntries(
        Object.entries(kwargs).map(([name, value]) => [name, parsedIfRaw(value)]),
      )
      break
    }
  }
  if (!signature.careful && hasNoKeys(named)) {
    const count = values.length
    if (
      count >= signature.requiredCount &&
      (signature.takesRest || count <= signature.positional.length)
    )
      return values
  }
  return bindCarefully(signature, values, named)
}

function isRaw(value: unknown): value is RawJson {
  return value instanceof RawJson
}

function parsedIfRaw(value: unknown): unknown {
  return value instanceof RawJson ? parseJson(value.text) : value
}

export function hasNoKeys(object: Readonly<Record<string, unknown>>): boolean {
  for (const _ in object) return false
  return true
}

function bindCarefully(
  signature: Signature,
  args: readonly unknown[],
  kwargs: Readonly<Record<string, unknown>>,
): unknown[] {
  const { fun, isDeclared, parameters, positional } = signature
  const left = new Map(Object.entries(kwargs))
  if (parameters === undefined) {
    if (left.size > 0)
      throw new ArgumentError(
        `${fun}() takes no keyword arguments: its parameter names are unknown; declare params at registration`,
      )
    return [...args]
  }
  if (args.length > positional.length && !signature.takesRest) {
    throw new ArgumentError(
      `${fun}() takes ${counted(positional.length, 'positional argument')} but ${args.length} ${args.length === 1 ? 'was' : 'were'} given`,
    )
  }
  const bound: unknown[] = []
  const missing: string[] = []
  for (const parameter of parameters) {
    if (parameter.kind === 'var_positional') bound.push(...args.slice(positional.length))
    else if (parameter.kind === 'var_keyword') {
      bound.push(Object.fromEntries(left))
      left.clear()
    } else {
      const value = argumentOf(signature, parameter, args, left)
      if (value === MISSING) missing.push(parameter.name)
      else bound.push(value)
    }
  }
  assertAllBound(fun, left, missing)
  // Arguments that the source does not name still reach the function in `arguments`.
  if (!isDeclared && !parameters.some(({ kind }) => kind === 'var_positional'))
    bound.push(...args.slice(positional.length))
  return bound
}

const MISSING = Symbol('missing')

/**
 * Returns the argument for one parameter, or its default, or {@link MISSING} if it is required and
 * has neither.
 * @param left The keyword arguments that are still unused. The one that is used here is removed.
 */
function argumentOf(
  { fun, isDeclared, positional }: Signature,
  parameter: Parameter,
  args: readonly unknown[],
  left: Map<string, unknown>,
): unknown {
  const { name, schema, type } = parameter
  const index = positional.indexOf(parameter)
  const isPositional = index >= 0 && index < args.length
  const isKeyword = parameter.kind !== 'positional_only' && left.has(name)
  if (isPositional && isKeyword)
    throw new ArgumentError(`${fun}() got multiple values for argument '${name}'`)
  if (!isPositional && !isKeyword) {
    if (parameter.required && isDeclared && schema === undefined) return MISSING
    const { default: value } = parameter
    // Clone the default, because the function may modify its argument.
    return typeof value === 'object' && value !== null ? structuredClone(value) : value
  }
  const value = isPositional ? args[index] : left.get(name)
  if (!isPositional) left.delete(name)
  if (schema !== undefined || accepts(type, value)) return value
  throw new ArgumentError(
    `${fun}() argument '${name}' must be ${type.display}, got ${describe(value)}`,
  )
}

/**
 * @throws {ArgumentError} If a keyword argument is unexpected or a required argument is missing.
 */
function assertAllBound(
  fun: string,
  left: ReadonlyMap<string, unknown>,
  missing: readonly string[],
): void {
  // Check this first, because a misspelled name is often the reason why another argument is
  // missing.
  const unexpected = left.keys().next()
  if (!unexpected.done)
    throw new ArgumentError(`${fun}() got an unexpected keyword argument '${unexpected.value}'`)
  if (missing.length === 0) return
  const names = missing.map((name) => `'${name}'`).join(' and ')
  throw new ArgumentError(
    `${fun}() missing ${counted(missing.length, 'required positional argument')}: ${names}`,
  )
}

function describe(value: unknown): string {
  if (value === null) return 'None'
  if (Array.isArray(value)) return 'list'
  return (
    {
      string: 'str',
      number: Number.isInteger(value) ? 'int' : 'float',
      bigint: 'int',
      boolean: 'bool',
      object: 'dict',
    }[typeof value as string] ?? typeof value
  )
}
