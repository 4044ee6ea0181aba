/**
 * A contract holds the schemas of functions, topics and queues in one value that all applications
 * of a fabric import.
 */
import {
  type Env,
  optionRules as is,
  isStandardSchema,
  optionProblem,
  type StandardSchema,
} from '../../base/index.ts'
import { InvalidOptionError } from '../../wire/browser.ts'
import { ContractChecks } from './checks.ts'
import type { ContractSchemas } from './schemas.ts'

/** The type that {@link defineContract} returns. */
export interface Contract extends ContractSchemas {
  /**
   * Creates the validators for one client or node. They are attached to the contract so that a
   * bundle without a contract includes none of their code.
   */
  readonly createChecks: (env: Pick<Env, 'clock' | 'log'>) => ContractChecks
}

const schema = {
  holds: isStandardSchema,
  wanted: 'a Standard Schema, such as one of zod, valibot or arktype',
}
const schemas = {
  holds: (value: unknown) => Array.isArray(value) && value.every(isStandardSchema),
  wanted: 'a list with a Standard Schema for each parameter',
}
const outcomes = { result: schema, output: schema, progress: schema }
const schemaForEach = (what: string) => ({
  holds: (value: unknown) =>
    is.object.holds(value) && Object.values(value as object).every(isStandardSchema),
  wanted: `an object with a Standard Schema for each ${what}`,
})

/**
 * Gives nodes and clients their types, and has them check at run time what the compiler cannot:
 * what other programs send.
 * - The node that has a function checks its arguments. The caller gets a `SchemaError`.
 * - `send` and `publish` fail with a `SchemaError`, and send nothing.
 * - A consumer makes an invalid message a dead letter, without retries. A subscriber skips an
 *   invalid event, and logs it.
 *
 * Values travel as JSON, unless `richValues` is set. They travel as their sender gave them, but
 * without the fields that their schema strips. Receivers get what the schema makes of them, with
 * its defaults and transformations. Results lose such fields too, and one that does not fit fails
 * its call or its job. Names that the contract does not have are not checked.
 *
 * @example
 * const shop = defineContract({
 *   functions: { 'prices.quote': { params: [z.string()], returns: z.number() } },
 *   topics: { 'orders.*': order },
 *   queues: { mails: mail, invoices: { payload: order, result: invoice } },
 * })
 * const node = await createNode({ port: 7400 }, { contract: shop })
 * const client = await connect({ url: node.url, contract: shop })
 * @throws InvalidOptionError
 */
export function defineContract<const S extends ContractSchemas>(
  given: S,
): S & Pick<Contract, 'createChecks'> {
  checkMembers('a contract', given, {
    functions: is.object,
    topics: is.object,
    queues: is.object,
    workflows: is.object,
    events: schemaForEach('event'),
    richValues: is.flag,
  })
  const { functions = {}, queues = {}, topics = {}, workflows = {} } = given as ContractSchemas
  for (const [name, entry] of Object.entries(functions))
    checkMembers(
      `function '${name}'`,
      entry,
      { params: schemas, returns: schema, yields: schema },
      'params',
    )
  for (const [name, entry] of Object.entries(queues))
    if (!isStandardSchema(entry))
      checkMembers(`queue '${name}'`, entry, { payload: schema, ...outcomes }, 'payload')
  for (const [name, entry] of Object.entries(workflows)) {
    const rules = {
      input: schema,
      ...outcomes,
      signals: schemaForEach('signal'),
      requests: is.object,
      checkpoints: schemaForEach('step'),
    }
    checkMembers(`workflow '${name}'`, entry, rules, 'input')
    for (const [key, request] of Object.entries(entry.requests ?? {}))
      checkMembers(`request '${key}'`, request, { input: schema, result: schema }, 'input')
  }
  for (const [key, entry] of Object.entries(topics)) checkTopic(key, entry)
  return { ...given, createChecks: (env) => new ContractChecks(env, given) }
}

/**
 * @throws {InvalidOptionError} If the member `needed` is missing, or a member is unknown or
 *   invalid.
 */
function checkMembers(
  what: string,
  given: object,
  rules: Parameters<typeof optionProblem>[2],
  needed?: string,
): void {
  if (needed !== undefined && (given as Record<string, unknown>)?.[needed] === undefined)
    throw new InvalidOptionError(`${what} needs '${needed}': ${rules[needed]?.wanted}`)
  const problem = optionProblem(what, given, rules)
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

/**
 * @throws {InvalidOptionError} If the entry is not a schema, or a wildcard in the key is not a
 *   whole word.
 */
function checkTopic(key: string, entry: StandardSchema): void {
  if (!isStandardSchema(entry))
    throw new InvalidOptionError(`topic '${key}' needs ${schema.wanted}`)
  if (key.split('.').some((word) => word.length > 1 && /[*#]/.test(word)))
    throw new InvalidOptionError(`topic '${key}': * and # stand for whole words, as in orders.*`)
}
