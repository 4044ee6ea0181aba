/**
 * Validates parameters that are declared with a Standard Schema. The function receives the output
 * of the schemas, and does not run if an argument is invalid.
 */
import { isThenable, type StandardSchema } from '../../base/index.ts'
import { conformReceived } from '../../wire/index.ts'
import type { FunctionOptions } from './function.ts'
import { type Parameter, parametersOf } from './parameters.ts'
import { type RegisteredFunction, RegistrationError } from './registry.ts'

/** The schemas of a function in a contract. */
export interface FunctionSchemas {
  readonly params: readonly StandardSchema[]
  readonly returns?: StandardSchema | undefined
}

/**
 * Returns the options with the schemas of a contract added. Parameters keep their names from
 * `params` or from the source. Unnamed ones are called `arg1`, `arg2` and so on.
 * @param target The function. For any other value, there is no source to read names from.
 */
export function withSchemas(
  options: FunctionOptions,
  { params, returns }: FunctionSchemas,
  target: unknown,
): FunctionOptions {
  const source = typeof target === 'function' ? parametersOf(target as () => unknown) : undefined
  const inSource = (source ?? [])
    .slice(options.withCall === true ? 1 : 0)
    .filter(({ kind }) => kind === 'positional_or_keyword')
    .map(({ name }) => name)
  const names = options.params === undefined ? inSource : Object.keys(options.params)
  return {
    ...options,
    params: Object.fromEntries(params.map((schema, at) => [names[at] ?? `arg${at + 1}`, schema])),
    returns: returns ?? options.returns,
  }
}

/**
 * Wraps a function so that its arguments are validated first. Returns the function unchanged if no
 * parameter has a schema.
 * @throws {RegistrationError} If the function has both schemas and the `raw` option.
 */
export function withCheckedArguments(fn: RegisteredFunction): RegisteredFunction {
  const { parameters = [] } = fn.signature
  if (parameters.every(({ schema }) => schema === undefined)) return fn
  if (fn.raw)
    throw new RegistrationError(
      `${fn.name}: schemas check values, and 'raw' leaves arguments as text; leave out one of the two`,
      { code: 'invalid_option' },
    )
  const what = `call of ${fn.name}`
  return {
    ...fn,
    invoke(args, call) {
      const values = [...args]
      /**
       * Validate the arguments one after another, so that no rejection is left unhandled when an
       * earlier argument fails.
       */
      const checkFrom = (first: number): unknown => {
        for (let at = first; at < parameters.length; at++) {
          const { name, schema } = parameters[at] as Parameter
          const checked = schema && conformReceived(schema, args[at], name, what)
          if (isThenable(checked))
            return checked.then(({ value }) => {
              call.signal.throwIfAborted()
              values[at] = value
              return checkFrom(at + 1)
            })
          if (checked !== undefined) values[at] = checked.value
        }
        return fn.invoke(values, call)
      }
      return checkFrom(0)
    },
  }
}
